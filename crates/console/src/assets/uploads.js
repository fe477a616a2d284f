// Sends files: images for an input, and contacts for an import. It is served after editor.js, as one module.

// Resolves to the text of the response, and calls `onText` as each chunk arrives.
async function upload(input, address, body, { signal, onText } = {}) {
  const bytes = [...input.files].reduce((sum, file) => sum + file.size, 0);
  if (bytes > Number(input.dataset.bytesMax)) throw new Error(input.dataset.tooLarge);
  const response = await fetch(address, { method: "POST", body, signal }).catch(() => {
    throw new Error("The file could not be sent. Choose it again.");
  });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    text += part.value;
    onText?.(part.value);
  }
  if (!response.ok) throw new Error(parse(text).querySelector("[role=alert]")?.textContent ?? "Log in again, and then repeat the upload.");
  return text;
}

addEventListener("change", async ({ target }) => {
  if (!target.matches("[data-image]") || !target.files.length) return;
  const chooser = target.closest(".drop");
  const say = (text) => (chooser.querySelector("[role=status]").textContent = text);
  const body = new FormData();
  body.set("token", target.form.elements.token.value);
  body.set("file", target.files[0]);
  say("Uploading…");
  try {
    const url = await upload(target, "/console/images", body);
    const input = chooser.querySelector("input[name]");
    input.value = url;
    input.dispatchEvent(new Event("input", { bubbles: true }));
    say("Uploaded.");
  } catch (error) {
    say(error.message);
  }
  target.value = "";
});

// Each change checks the files again. An import begins only from the result of the latest check.
function importContacts(form) {
  const checked = document.getElementById("checked");
  const progress = form.querySelector("progress");
  let controller;

  function onText(text) {
    const [, done, rows] = text.match(/<!--(\d+)\/(\d+)-->$/) ?? [];
    if (rows) progress.value = done / rows;
  }

  async function send(command) {
    controller?.abort();
    controller = new AbortController();
    const { signal } = controller;
    const body = new FormData(form);
    body.set("do", command);
    body.set("saved", [...form.elements.file.files].map((file) => new Date(file.lastModified).toISOString()));
    form.querySelector("[value=import]")?.toggleAttribute("disabled", true);
    form.inert = command === "import";
    progress.removeAttribute("value");
    progress.hidden = false;
    try {
      const fresh = parse(await upload(form.elements.file, form.action, body, { signal, onText })).getElementById("checked");
      const isSameFile = fresh.querySelector("[name=fingerprint]")?.value === body.get("fingerprint");
      if (isSameFile) morph(checked, fresh, () => true);
      else checked.replaceChildren(...fresh.childNodes);
    } catch (error) {
      if (signal.aborted) return;
      const note = Object.assign(document.createElement("p"), { className: "note bad", role: "alert", textContent: error.message });
      (checked.querySelector("aside") ?? checked).replaceChildren(note);
    }
    form.inert = false;
    progress.hidden = true;
  }

  form.addEventListener("change", ({ target }) => target.name !== "source" && form.elements.file.files.length && send("check"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    send(event.submitter.value);
  });
}

document.querySelectorAll("#import").forEach(importContacts);
