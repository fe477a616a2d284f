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

// Twice the width of an email, for sharp screens.
const IMAGE_WIDTH_MAX = 1200;

// Returns a photo in a size and a format that suit an email. A GIF may be animated, so it stays as it is.
async function reduced(file, bytesMax) {
  const image = file.type === "image/gif" ? undefined : await createImageBitmap(file).catch(() => undefined);
  const suits = file.size <= bytesMax && image?.width <= IMAGE_WIDTH_MAX && ["image/png", "image/jpeg"].includes(file.type);
  if (!image || suits) return file;
  for (let scale = Math.min(1, IMAGE_WIDTH_MAX / image.width); ; scale *= 0.8) {
    const canvas = new OffscreenCanvas(Math.ceil(image.width * scale), Math.ceil(image.height * scale));
    const context = canvas.getContext("2d");
    context.imageSmoothingQuality = "high";
    context.drawImage(image, 0, 0, canvas.width, canvas.height);
    // A PNG keeps its transparency if it fits. A JPEG would turn that black.
    let blob = file.type === "image/png" ? await canvas.convertToBlob() : undefined;
    if (!(blob?.size <= bytesMax)) {
      Object.assign(context, { globalCompositeOperation: "destination-over", fillStyle: "#fff" }).fillRect(0, 0, canvas.width, canvas.height);
      blob = await canvas.convertToBlob({ type: "image/jpeg", quality: 0.85 });
    }
    if (blob.size <= bytesMax) return new File([blob], file.name, { type: blob.type });
  }
}

addEventListener("change", async ({ target }) => {
  if (!target.matches("[data-image]") || !target.files.length) return;
  const files = new DataTransfer();
  target.setCustomValidity("The image is still being reduced.");
  files.items.add(await reduced(target.files[0], Number(target.dataset.bytesMax)).catch(() => target.files[0]));
  target.files = files.files;
  target.setCustomValidity("");
  // An input with a name is sent with its form.
  if (target.name) return;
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
      // The node can change these two, and the import must use what the check has used.
      const list = [...fresh.querySelectorAll("select[name=topic], select[name=purpose]")].map(({ name, value }) => [name, value]);
      if (isSameFile) morph(checked, fresh, () => true);
      else checked.replaceChildren(...fresh.childNodes);
      for (const [name, value] of list) form.elements[name].value = value;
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
