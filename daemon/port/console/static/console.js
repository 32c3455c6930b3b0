// Pages work without this script. It adds refreshing, file drop, completion, running the selection, and saving while typing.
const $ = (selector) => document.querySelector(selector);
const pause = (seconds) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));
const post = (form) => ({ method: "POST", body: new URLSearchParams(new FormData(form)) });

// A page that the browser has kept for Back has an old draft and used forms, and its session may have ended.
onpageshow = ({ persisted }) => {
  if (!persisted) return;
  document.body.replaceChildren();
  location.reload();
};

// A result that is too large to be kept is the response to its POST. This makes a reload a GET all the same.
if (new URLSearchParams(location.search).has("form")) history.replaceState(null, "", $("nav [aria-current]")?.href.concat("?result=none"));

// replace swaps an element's content, and keeps the scroll positions and the focus. A link or button keeps the focus only if its
// target is the same, so that Enter never cancels another query.
function replace(element, content) {
  const all = (selector) => [...element.querySelectorAll(selector)], focusable = "a, button, [tabindex]";
  const key = (e) => e.getAttribute("href") ?? e.value ?? all("[tabindex]").indexOf(e);
  const focused = all(focusable).filter((e) => e === document.activeElement).map(key);
  const positions = all(".scroll, pre").map((e) => [e.scrollLeft, e.scrollTop]);
  element.replaceChildren(...content);
  all(".scroll, pre").forEach((e, i) => e.scrollTo(...positions[i] ?? [0, 0]));
  all(focusable).find((e) => focused.includes(key(e)))?.focus({ preventScroll: true });
}

// update replaces an element's content with that of the element id in a new page, unless the user has selected text in it.
async function update(element, url, options, id = element.id) {
  try {
    const page = new DOMParser().parseFromString(await (await fetch(url, options)).text(), "text/html");
    const content = page.getElementById(id).childNodes;
    if (getSelection().isCollapsed || !getSelection().containsNode(element, true)) replace(element, content);
    $("#stale").hidden = true;
  } catch {
    $("#stale").hidden = false;
  }
}

document.querySelectorAll("[data-refresh]").forEach(async (element) => {
  const { source = location.pathname, refresh, deferred } = element.dataset;
  if (deferred !== undefined) await update(element, source + location.search);
  for (;;) {
    await pause(refresh);
    if (!document.hidden) await update(element, source + location.search);
  }
});

document.querySelectorAll("#repeat").forEach(async (form) => {
  for (;;) {
    await pause(5);
    if (form.querySelector(":checked")) await update($("#result"), "/repeat", post(form));
  }
});

const drop = $("#drop");
if (drop) {
  drop.file.onchange = () => drop.requestSubmit();
  document.ondragover = (event) => { event.preventDefault(); drop.classList.add("over"); };
  document.ondragleave = () => drop.classList.remove("over");
  document.ondrop = (event) => {
    event.preventDefault();
    drop.classList.remove("over");
    drop.file.files = event.dataTransfer.files;
    drop.file.setCustomValidity(drop.file.files.length > 1 ? "Drop one file at a time." : "");
    drop.requestSubmit();
    drop.file.setCustomValidity("");
  };
}

const load = $("#load");
if (load) {
  let last = Promise.resolve(); // keeps the responses in order
  load.oninput = () => { last = last.then(() => update($("#load-command"), "/load-command", post(load))); };
}

const find = $("#find");
if (find) {
  const schema = $("#schema");
  let timer, last = Promise.resolve(); // keeps the responses in order
  const list = () => { last = last.then(() => update(schema, "/schema?" + new URLSearchParams(new FormData(find)))); };
  find.oninput = () => { clearTimeout(timer); timer = setTimeout(list, 250); };
  find.onsubmit = (event) => event.preventDefault();
  schema.addEventListener("toggle", ({ target }) => {
    const link = target.querySelector(".unread > a");
    if (link) update(link.parentNode, link.href, {}, "columns");
  }, true);
  if ("deferred" in schema.dataset) list();
}

const editor = $("#editor");
if (editor) {
  const text = editor.sql, list = $("#completions");
  let timer, edits = 0, savedEdits = 0, isSaving = false, isOffline = false;
  // The selection outlasts a run, or a second Ctrl+Enter would run all statements.
  const [start = text.value.length, end = start, top = 0] = text.dataset.range?.split(",").map(Number) ?? [];
  text.setSelectionRange(start, end);
  text.scrollTop = top;
  $("#result")?.scrollIntoView({ block: "nearest" });
  // But typing does not replace it, unless the user has selected it again.
  let isOldSelection = true;
  text.onpointerdown = () => { isOldSelection = false; };
  text.onbeforeinput = () => {
    if (isOldSelection && text.selectionStart === start && text.selectionEnd === end) text.selectionStart = end;
    isOldSelection = false;
  };
  editor.onformdata = ({ formData }) => {
    formData.set("selection", text.value.slice(text.selectionStart, text.selectionEnd));
    formData.set("range", `${text.selectionStart},${text.selectionEnd},${Math.round(text.scrollTop)}`);
    formData.set("edit", edits);
  };

  const draftURL = "/draft" + new URL(editor.action).search;
  const draft = () => { const request = post(editor); request.body.delete("selection"); return request; };
  // save sends one request at a time, until the node has the last edit. After a failure, the next edit tries again.
  const save = async () => {
    if (isSaving) return;
    isSaving = true;
    while (savedEdits < edits) {
      const sent = edits, response = await fetch(draftURL, draft()).catch(() => null);
      isOffline = !response?.ok;
      $("#stale").hidden = !isOffline;
      if (isOffline) break;
      savedEdits = Math.max(savedEdits, sent);
    }
    isSaving = false;
  };
  // The form is sent only after the node has taken the text, because an error page would replace it.
  let isChecked = false, isChecking = false;
  editor.onsubmit = async (event) => {
    if (isChecked) return;
    event.preventDefault();
    if (isChecking) return;
    isChecking = true;
    const sent = edits, response = await fetch(draftURL, draft()).catch(() => null);
    isChecking = false;
    isOffline = !response?.ok;
    $("#stale").hidden = !isOffline;
    if (isOffline) return;
    savedEdits = Math.max(savedEdits, sent);
    isChecked = true;
    editor.requestSubmit(event.submitter);
    isChecked = false;
  };
  // A beacon outlives the page. If it cannot save the text, the browser asks before it leaves.
  onbeforeunload = (event) => {
    const isUnsaved = savedEdits < edits && !navigator.sendBeacon(draftURL, draft().body);
    if (isUnsaved || (isOffline && text.value)) event.preventDefault();
  };

  const edited = () => {
    edits++;
    save();
    list.replaceChildren();
    if (editor.linked) history.replaceState(null, "", "/sql"); // or a reload would show the link's query again
  };
  const suggest = async () => {
    const { value, selectionStart: at } = text;
    const body = new URLSearchParams({ csrf: editor.csrf.value, before: value.slice(0, at), after: value.slice(at) });
    const completions = fetch("/complete", { method: "POST", body }).then((response) => response.json());
    const { start, found } = await completions.catch(() => ({})); // save reports a lost node or session
    if (text.value !== value) return;
    list.replaceChildren(...(found ?? []).map((word) => Object.assign(document.createElement("button"), {
      type: "button", textContent: word.text, title: word.kind,
      onclick() { text.setRangeText(word.text, at - start.length, at, "end"); edited(); text.focus(); },
    })));
  };
  text.oninput = () => { edited(); clearTimeout(timer); timer = setTimeout(suggest, 150); };
  text.onkeydown = async (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault(); // a line break would replace the selection
      if (!event.repeat) editor.requestSubmit(editor.querySelector(".primary"));
    }
    if (event.key === "a" && (event.ctrlKey || event.metaKey)) isOldSelection = false;
    if (event.key === " " && event.ctrlKey) { event.preventDefault(); await suggest(); list.firstChild?.click(); }
  };
}
