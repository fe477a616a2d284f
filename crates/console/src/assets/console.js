// Progressive enhancements: the `/` shortcut, live updates, searches that continue automatically, and file drops.

const parse = (html) => new DOMParser().parseFromString(html, "text/html");

addEventListener("keydown", (event) => {
  const find = document.getElementById("find");
  if (find && event.key === "/" && !event.ctrlKey && !event.metaKey && !event.target.closest("input, select, textarea")) {
    event.preventDefault();
    find.focus();
    find.select();
  }
});

// Removes `done` from the URL, so that a shared link does not show the confirmation again.
const address = new URL(location);
if (address.searchParams.has("done")) {
  address.searchParams.delete("done");
  history.replaceState(null, "", address);
}

function follow(source) {
  const regions = [...document.querySelectorAll("[data-region]")];
  const shown = new Map(regions.map((region) => [region, region.innerHTML]));
  let latest, stream;

  // Skips a region while it has an open form or selected text. Updates preserve expanded rows and the focus.
  function update() {
    for (const region of regions) {
      const fresh = latest?.getElementById(region.id);
      const selection = getSelection();
      const isInUse = region.querySelector(".ask[open]") || (!selection.isCollapsed && selection.containsNode(region, true));
      if (!fresh || fresh.innerHTML === shown.get(region) || isInUse) continue;
      const lines = [...region.querySelectorAll("details[id]")].map((line) => [line.id, line.open]);
      const focused = region.contains(document.activeElement) && document.activeElement.closest("[id]").id;
      shown.set(region, fresh.innerHTML);
      region.replaceChildren(...fresh.cloneNode(true).childNodes);
      for (const [id, open] of lines) document.getElementById(id)?.toggleAttribute("open", open);
      if (focused) document.getElementById(focused)?.querySelector("summary, a, button")?.focus({ preventScroll: true });
    }
  }

  // Browsers allow only six connections per host, so hidden tabs close their stream.
  function listen() {
    stream?.close();
    if (document.hidden) return;
    stream = new EventSource(source);
    stream.onmessage = ({ data }) => {
      latest = parse(JSON.parse(data));
      update();
    };
    // The stream ends with the login. The login form then replaces the page.
    stream.onerror = async () => {
      const answer = await fetch(source, { method: "HEAD" }).catch(() => null);
      if (answer?.status === 401) location.reload();
    };
  }

  document.addEventListener("visibilitychange", listen);
  setInterval(update, 1000);
  listen();
}

// Follows "Continue searching" until there is a page of new rows, or all customers have been scanned.
async function search(scan) {
  // A search that only counts has no rows, and runs to completion.
  const rows = scan.querySelector(":scope > .wide tbody");
  // A list sorted by time keeps the newest rows of all pages, so it also runs to completion.
  const earlier = document.getElementById("earlier");
  let isBusy = false;
  async function until(wanted) {
    isBusy = true;
    try {
      for (let next; (earlier || (rows?.children.length ?? 0) < wanted) && (next = scan.querySelector("[rel=next]")); ) {
        const answer = await fetch(next.href);
        // Opens the failed page, which shows the error.
        if (!answer.ok) return location.assign(next.href);
        const page = parse(await answer.text());
        const hadFocus = next === document.activeElement;
        rows?.append(...page.querySelector(".scan tbody").children);
        if (earlier) keepNewest(rows, Number(scan.dataset.rows), earlier);
        document.getElementById("progress").replaceChildren(...page.getElementById("progress").childNodes);
        if (hadFocus) scan.querySelector("[rel=next]")?.focus();
      }
    } finally {
      isBusy = false;
    }
  }
  scan.addEventListener("click", (event) => {
    if (!event.target.matches("[rel=next]") || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    if (!isBusy) until((rows?.children.length ?? 0) + Number(scan.dataset.rows));
  });
  await until(Number(scan.dataset.rows));
}

function keepNewest(rows, count, earlier) {
  const sorted = [...rows.children].sort((one, other) => (one.dataset.earlier < other.dataset.earlier ? 1 : -1));
  for (const row of sorted.splice(count)) row.remove();
  sorted.forEach((row, place) => rows.children[place] === row || rows.children[place].before(row));
  earlier.hidden = sorted.length < count;
  if (!earlier.hidden) earlier.href = sorted.at(-1).dataset.earlier;
}

// Decodes a file as the CLI does: as UTF-16 if it has that byte-order mark, and otherwise as UTF-8.
async function read(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[bytes.slice(0, 2).join()] ?? "utf-8";
  return new TextDecoder(encoding, { fatal: true }).decode(bytes);
}

// Loads each dropped or chosen file into the editor with the same name, or else an empty editor, or else a new one.
function takeFiles(editors) {
  const [choose, unread] = ["choose", "unread"].map((id) => document.getElementById(id));
  async function add(files) {
    const refused = [];
    for (const file of files) {
      const text = await read(file).catch(() => void refused.push(file.name));
      if (text === undefined) continue;
      const all = [...editors.children];
      const editor =
        all.find((one) => one.querySelector("input").value === file.name) ??
        all.find((one) => !one.querySelector("textarea").value.trim()) ??
        editors.appendChild(document.getElementById("file").content.firstElementChild.cloneNode(true));
      const number = [...editors.children].indexOf(editor);
      Object.assign(editor.querySelector("input"), { name: `name${number}`, value: file.name });
      Object.assign(editor.querySelector("textarea"), { name: `text${number}`, value: text });
      editor.querySelector("bdi").textContent = file.name;
    }
    unread.hidden = !refused.length;
    unread.textContent = `Not added: ${refused.join(", ")}. Only files saved as UTF-8 can be added, not directories.`;
  }
  choose.hidden = false;
  choose.addEventListener("change", ({ target }) => add([...target.files]).then(() => (target.value = "")));
  for (const type of ["dragover", "drop"]) {
    addEventListener(type, (event) => {
      if (!event.dataTransfer.types.includes("Files")) return;
      event.preventDefault();
      if (type === "drop") add([...event.dataTransfer.files]);
    });
  }
}

// Centres a journey diagram on its entry if it is wider than the screen.
for (const frame of document.querySelectorAll(".wide:has(.picture)")) {
  const [entry, view] = [frame.querySelector("a rect"), frame].map((element) => element?.getBoundingClientRect());
  if (entry) frame.scrollLeft += entry.x + entry.width / 2 - (view.x + view.width / 2);
}

document.querySelectorAll("#files").forEach(takeFiles);
if (document.body.dataset.live) follow(document.body.dataset.live);
document.querySelectorAll(".scan").forEach(search);
