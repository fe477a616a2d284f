
// The editor: saves its form shortly after each change, and updates the page in place. It is served after console.js,
// as one module.

const SAVE_AFTER_MS = 500;
const RETRY_AFTER_MS = 3000;

// A count continues automatically for this long, and then to the end of a shard, because only whole shards are a random
// sample. It stays an estimate until the user asks for the exact number.
const COUNT_FOR_MS = 3000;

// The inputs of a document have JSON arrays as names, which begin with their codec.
const isSaved = (input) => /^(\[|view\.)/.test(input.name ?? "");

// Updates `node` to match `fresh`. It keeps the focus, open menus, loaded panels, and the inputs for which `isInUse` is
// true.
function morph(node, fresh, isInUse) {
  if (node.nodeName !== fresh.nodeName || node.name !== fresh.name) return node.replaceWith(fresh);
  if (node.nodeType !== Node.ELEMENT_NODE) return void (node.nodeValue === fresh.nodeValue || (node.nodeValue = fresh.nodeValue));
  if (node.dataset.frame && fresh.dataset.frame) return void (node.dataset.frame === fresh.dataset.frame || replaceFrame(node, fresh));
  const keepsPanel = node.dataset.load && fresh.dataset.load;
  const isInput = node.matches("input:not([type=hidden]), select, textarea");
  // A document cannot hold the unit of a duration without its amount.
  const isLoneUnit = fresh.matches(".amount:has([value='']) + select") && node.value;
  const { value, checked } = isInput && (isInUse(node) || isLoneUnit || !isSaved(node)) ? node : fresh;
  for (const name of new Set([...node.getAttributeNames(), ...fresh.getAttributeNames()])) {
    if (name === "open" || node.getAttribute(name) === fresh.getAttribute(name)) continue;
    if (fresh.hasAttribute(name)) node.setAttribute(name, fresh.getAttribute(name));
    else node.removeAttribute(name);
  }
  if (keepsPanel) return;
  const [old, wanted] = [[...node.childNodes], [...fresh.childNodes]];
  wanted.forEach((child, place) => (old[place] ? morph(old[place], child, isInUse) : node.append(child)));
  for (const child of old.slice(wanted.length)) child.remove();
  if (isInput && node.value !== value) node.value = value;
  if (node.selectedIndex < 0) node.value = node.querySelector("[selected]")?.value;
  if (isInput) node.checked = checked;
}

// Loads a newer preview behind the visible one, and shows it at the same scroll position.
function replaceFrame(holder, fresh) {
  holder.dataset.frame = fresh.dataset.frame;
  holder.querySelector(".loading")?.remove();
  fresh.firstElementChild.classList.add("loading");
  holder.append(fresh.firstElementChild);
}

// A review shows the whole email. The editor keeps the scroll position, or else shows the open block.
function showFrame(frame) {
  const [content, old] = [frame.contentDocument, frame.previousElementSibling];
  if (content && frame.closest(".variants")) {
    frame.style.height = `${Math.ceil(content.documentElement.getBoundingClientRect().height)}px`;
  } else if (content) {
    const block = content.querySelector(`.block-${Number(new URL(frame.src).searchParams.get("block"))}`);
    frame.contentWindow.scrollTo(0, old?.contentDocument ? old.contentWindow.scrollY : (block?.getBoundingClientRect().top ?? 0) - 160);
  }
  old?.remove();
  frame.classList.remove("loading");
}

document.addEventListener("load", ({ target }) => target.matches?.("[data-frame] > iframe") && showFrame(target), true);
for (const frame of document.querySelectorAll("[data-frame] > iframe")) {
  if (frame.contentDocument?.readyState === "complete" && frame.contentDocument.URL === frame.src) showFrame(frame);
}

// Names the number of recipients on the button that sends a broadcast, once that number is exact.
function labelSendButton() {
  const button = document.querySelector("[data-send]");
  const people = document.querySelector("#recipients :not([aria-busy=true]) > [data-recipients]")?.dataset.recipients;
  if (button) button.textContent = people ? `Send to ${people}` : button.dataset.send;
}

// The source URL of each panel, and the controller that aborts its requests.
const panels = new WeakMap();

async function loadPanel(panel, address, milliseconds) {
  const [controller, end] = [new AbortController(), Date.now() + milliseconds];
  panels.get(panel)?.controller.abort();
  panels.set(panel, { controller, source: panel.dataset.load });
  panel.ariaBusy = true;
  panel.querySelector(":scope > a")?.replaceWith("Counting…");
  try {
    let next, shards;
    do {
      shards = next?.dataset.shards ?? "0";
      const page = parse(await (await fetch(address, { signal: controller.signal })).text());
      panel.replaceChildren(...page.getElementById("loaded").childNodes);
      next = panel.querySelector("[rel=next]");
    } while ((address = next?.href) && panel.isConnected && (Date.now() < end || next.dataset.shards === shards));
  } catch {
    if (controller.signal.aborted) return;
    panel.replaceChildren(Object.assign(document.createElement("a"), { href: address, rel: "next", textContent: "Not available. Try again" }));
  }
  panel.ariaBusy = false;
  labelSendButton();
}

function loadPanels() {
  for (const panel of document.querySelectorAll("[data-load]")) {
    if (panels.get(panel)?.source !== panel.dataset.load) loadPanel(panel, panel.dataset.load, COUNT_FOR_MS);
  }
  labelSendButton();
}

addEventListener("click", (event) => {
  if (!event.target.matches("[data-load] [rel=next]")) return;
  event.preventDefault();
  loadPanel(event.target.closest("[data-load]"), event.target.href, Infinity);
});

function edit(form) {
  const say = (text) => (document.getElementById("saved").textContent = text);
  // The names of the inputs that have changed since the last request began.
  let changed = new Set();
  let [queue, isSending, isRunning] = [Promise.resolve(), false, false];
  let timer, lastInput;
  // The body of a save with an unknown outcome. It is repeated first, because newer changes would conflict with it.
  let unconfirmed;

  // Requests are sent one at a time, because each needs the revision that the last one returned. Resolves to whether
  // everything is saved.
  const save = (command) => (queue = queue.then(async () => (!unconfirmed || (await send())) && (command || changed.size ? send(command) : true)));

  function saveIn(milliseconds) {
    clearTimeout(timer);
    timer = setTimeout(save, milliseconds);
  }

  async function send(command) {
    const [body, sent] = [unconfirmed ?? new URLSearchParams(new FormData(form)), changed];
    if (command) body.set("do", command);
    [changed, isSending] = [new Set(unconfirmed && changed), true];
    say("Saving…");
    const response = await fetch(form.action, { method: "POST", body }).catch(() => undefined);
    const page = parse((await response?.text().catch(() => "")) ?? "");
    const shown = page.querySelector("#editor [name=back]")?.value;
    isSending = false;
    unconfirmed = !shown && !command && (!response || response.status >= 500) ? body : undefined;
    if (shown) {
      const isOtherDocument = page.title !== document.title;
      history[isOtherDocument ? "pushState" : "replaceState"](null, "", shown);
      document.title = page.title;
      if (command) for (const menu of form.querySelectorAll(".menu[open]")) closeMenu(menu);
      update(page, command);
      if (changed.size) say("Saving…");
      if (isOtherDocument) scrollTo(0, 0);
      loadPanels();
    } else if (response?.redirected) {
      location.assign(response.url);
    } else {
      changed = new Set([...sent, ...changed]);
      say("Not saved");
      const offline = Object.assign(document.createElement("p"), { className: "note bad", textContent: "Baton did not respond. Keep this tab open until it says “Saved”." });
      document.getElementById("notice").replaceChildren(page.querySelector("#notice > *") ?? offline);
      if (!response || [401, 429].includes(response.status) || response.status >= 500) saveIn(RETRY_AFTER_MS);
    }
    return Boolean(shown);
  }

  // Shows a response. An input keeps its value if that is newer than the request. So does the focused one, unless a
  // command has replaced it.
  function update(page, command) {
    const isInUse = (input) => changed.has(input.name) || (!command && input.name === document.activeElement.name);
    morph(document.getElementById("main"), page.getElementById("main"), isInUse);
  }

  function closeMenu(menu) {
    if (menu.contains(document.activeElement)) menu.querySelector("summary").focus();
    menu.open = false;
  }

  form.addEventListener("input", ({ target }) => {
    if (!isSaved(target)) return;
    changed.add(target.name);
    say("Saving…");
    saveIn(SAVE_AFTER_MS);
  });
  form.addEventListener("focusin", ({ target }) => target.name?.startsWith("[") && target.setRangeText && (lastInput = target));
  // In an input that is not saved, Enter presses the adjacent button instead of the form's first button.
  form.addEventListener("keydown", (event) => {
    const button = event.key === "Enter" && !isSaved(event.target) && event.target.closest("label:has(> input):has(+ button)")?.nextElementSibling;
    if (!button) return;
    event.preventDefault();
    if (!event.repeat) button.click();
  });
  // A command moves values to other paths, so edits and other commands are blocked until its response arrives.
  form.addEventListener("beforeinput", (event) => isRunning && event.preventDefault());
  for (const type of ["mousedown", "keydown"]) {
    form.addEventListener(type, (event) => isRunning && event.target.matches("select") && event.key !== "Tab" && event.preventDefault());
  }
  // The second click of a double click would hit the button that has moved into the place of the first.
  addEventListener("click", (event) => event.detail > 1 && event.target.name === "do" && event.preventDefault());
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const command = event.submitter?.value;
    if (isRunning) return;
    form.ariaBusy = isRunning = Boolean(command);
    if ((await save()) && command) await save(command);
    form.ariaBusy = isRunning = false;
  });
  addEventListener("click", async (event) => {
    const [link, value] = [event.target.closest("a[href]:not([target])"), event.target.dataset.insert];
    if (value) {
      const { after } = event.target.dataset;
      const isFormat = after !== undefined;
      const input = !isFormat && lastInput?.isConnected ? lastInput : form.querySelector("textarea, .block input[name]");
      const menu = event.target.closest(".menu");
      if (menu) closeMenu(menu);
      input.focus();
      const selected = input.value.slice(input.selectionStart, input.selectionEnd).trimEnd();
      const fallback = menu?.querySelector("input")?.value.replace(/["{}]/g, "") ?? "";
      const text = isFormat ? value + (selected || "text") + after : value.replace('""', () => `"${fallback}"`);
      input.setRangeText(text, input.selectionStart, input.selectionStart + selected.length, "end");
      input.dispatchEvent(new Event("input", { bubbles: true }));
    } else if (link?.matches("[data-leaves]")) {
      changed.clear();
    } else if (link && !event.defaultPrevented && (changed.size || isSending) && !event.ctrlKey && !event.metaKey) {
      const address = link.getAttribute("href");
      event.preventDefault();
      await save();
      location.assign(address);
    } else if (link?.closest("#findings")) {
      link.closest("#findings").hidePopover();
    }
  });
  addEventListener("beforeunload", (event) => (changed.size || isSending) && event.preventDefault());
  // The form of an earlier page has an old revision.
  addEventListener("popstate", () => new URL(form.elements.back.value, location).searchParams.get("doc") === new URL(location).searchParams.get("doc") || location.reload());
  addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
}

document.documentElement.classList.add("has-script");
document.querySelectorAll("#editor").forEach(edit);
for (const select of document.querySelectorAll("[data-suggest-zone]")) {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  if ([...select.options].some(({ value }) => value === timeZone)) select.value = timeZone;
}
loadPanels();
