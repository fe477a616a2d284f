// Keeps what an agent types for as long as the tab is open.

function keepDraft(form) {
  const { customer, kind, text } = form.elements;
  const key = `draft ${customer.value}`;
  const status = document.getElementById("draft");
  const { name, type } = performance.getEntriesByType("navigation")[0];
  const isSent = type === "navigate" && ["reply", "note"].includes(new URL(name).searchParams.get("done"));
  if (isSent) sessionStorage.removeItem(key);
  const draft = JSON.parse(sessionStorage.getItem(key));
  if (draft && !text.value) {
    kind.value = draft.kind;
    text.value = draft.text;
  }
  form.addEventListener("input", () => {
    sessionStorage.setItem(key, JSON.stringify({ kind: kind.value, text: text.value }));
    status.textContent ||= "Draft saved in this tab";
  });
}

document.querySelectorAll("#composer form").forEach(keepDraft);
