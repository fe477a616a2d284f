
// The list of customers: applies filters at once, counts the selection, and opens a panel without losing loaded rows.

function selectRows(list) {
  const boxes = () => [...list.querySelectorAll("tbody [type=checkbox]")];
  const all = document.getElementById("pick-all");
  function count() {
    const selected = boxes().filter((box) => box.checked).length;
    document.getElementById("picked").textContent = `${selected} selected`;
    all.checked = selected > 0 && selected === boxes().length;
  }
  function selectAll(isSelected) {
    for (const box of boxes()) box.checked = isSelected;
    count();
  }
  list.addEventListener("change", ({ target }) => (target === all ? selectAll(all.checked) : count()));
  document.getElementById("unpick").addEventListener("click", () => selectAll(false));
  count();
}

function openPanels(roster) {
  let latest;
  roster.addEventListener("click", async (event) => {
    const link = event.target.closest("tbody th > a");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    latest = link;
    const text = await fetch(link.href).then((answer) => answer.text(), () => "");
    // The panel must belong to the row that was clicked last, whichever response arrives last.
    if (latest !== link) return;
    const panel = parse(text).getElementById("panel");
    // Opens the failed page, which shows the error.
    if (!panel) return location.assign(link.href);
    roster.querySelector("#panel")?.remove();
    roster.append(panel);
    roster.querySelector("tbody [aria-current]")?.removeAttribute("aria-current");
    link.setAttribute("aria-current", "true");
    history.replaceState(null, "", link.href);
    panel.focus({ preventScroll: true });
  });
  roster.addEventListener("input", ({ target }) => {
    const isAddress = ["trait.email", "trait.phone"].includes(target.name);
    if (isAddress && target.defaultValue) document.getElementById("address-reason").classList.add("asked");
  });
  roster.querySelector(".narrow").addEventListener("change", ({ target }) => target.matches("select") && target.form.requestSubmit());
}

document.querySelectorAll(".picks:has(#pick-all)").forEach(selectRows);
document.querySelectorAll(".roster").forEach(openPanels);
