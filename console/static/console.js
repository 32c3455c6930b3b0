// Pages work without this script. It adds refreshing, file drop and completion.
const $ = (selector) => document.querySelector(selector);
const pause = (seconds) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));

// update replaces an element's content with that of the same element in a new page, unless the user is working in it.
async function update(element, url, options) {
  try {
    const page = new DOMParser().parseFromString(await (await fetch(url, options)).text(), "text/html");
    const content = page.getElementById(element.id).childNodes;
    const inUse = element.contains(document.activeElement) || getSelection().containsNode(element, true) && !getSelection().isCollapsed;
    if (!inUse) element.replaceChildren(...content);
    $("#stale").hidden = true;
  } catch {
    $("#stale").hidden = false;
  }
}

document.querySelectorAll("[data-refresh]").forEach(async (element) => {
  const { source, refresh } = element.dataset;
  if (source) await update(element, source);
  for (;;) {
    await pause(refresh);
    if (!document.hidden) await update(element, source ?? location.href);
  }
});

document.querySelectorAll("#repeat").forEach(async (form) => {
  for (;;) {
    await pause(5);
    if (form.querySelector(":checked")) await update($("#result"), "/sql", { method: "POST", body: new URLSearchParams(new FormData(form)) });
  }
});

const drop = $("#drop");
if (drop) {
  drop.file.onchange = () => drop.requestSubmit();
  document.ondragover = (event) => { event.preventDefault(); drop.classList.add("over"); };
  document.ondragleave = () => drop.classList.remove("over");
  document.ondrop = (event) => { event.preventDefault(); drop.file.files = event.dataTransfer.files; drop.requestSubmit(); };
}

const editor = $("#editor");
if (editor) {
  const text = editor.sql, list = $("#completions");
  let timer;
  const suggest = async () => {
    const { value, selectionStart: at } = text;
    const body = new URLSearchParams({ csrf: editor.csrf.value, before: value.slice(0, at), after: value.slice(at) });
    const { start, found } = await (await fetch("/complete", { method: "POST", body })).json();
    if (text.value !== value) return;
    list.replaceChildren(...(found ?? []).map((word) => Object.assign(document.createElement("button"), {
      type: "button", textContent: word.text, title: word.kind,
      onclick() { text.setRangeText(word.text, at - start.length, at, "end"); list.replaceChildren(); text.focus(); },
    })));
  };
  text.oninput = () => { list.replaceChildren(); clearTimeout(timer); timer = setTimeout(suggest, 150); };
  text.onkeydown = async (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) editor.requestSubmit(editor.querySelector(".primary"));
    if (event.key === " " && event.ctrlKey) { event.preventDefault(); await suggest(); list.firstChild?.click(); }
  };
}
