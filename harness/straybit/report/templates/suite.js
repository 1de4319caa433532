// Conveniences: the filter, buttons that copy, and links that open a row.
const filter = document.querySelector(".filter");
const search = filter.querySelector("[type=search]");
const rows = [...document.querySelectorAll("details.test")];
const texts = new Map();

function textOf(row) {
  if (!texts.has(row)) {
    const text = `${row.querySelector("summary").textContent} ${row.dataset.keywords}`;
    texts.set(row, text.toLowerCase());
  }
  return texts.get(row);
}

function applyFilter() {
  const status = filter.querySelector(":checked").value;
  const words = search.value.toLowerCase().split(/\s+/).filter(Boolean);
  for (const row of rows) {
    const hasStatus = !status || row.dataset.status === status;
    row.hidden = !(hasStatus && words.every((word) => textOf(row).includes(word)));
  }
  const shown = rows.filter((row) => !row.hidden).length;
  const note = shown < rows.length ? `The filter shows ${shown} of ${rows.length} tests.` : "";
  document.getElementById("matches").textContent = note;
}

function parseStory(row) {
  const unparsed = row.querySelector(":scope > noscript");
  if (unparsed) unparsed.outerHTML = unparsed.textContent;
}

function openRow(hash) {
  let row = document.getElementById(hash.slice(1))?.closest("details");
  while (row) {
    row.hidden = false;
    row.open = true;
    row = row.parentElement.closest("details"); // a round is inside its test
  }
}

async function copyCommand(button) {
  const code = button.previousElementSibling;
  try {
    await navigator.clipboard.writeText(code.textContent);
    button.textContent = "Copied";
  } catch {
    getSelection().selectAllChildren(code); // a page served over HTTP has no clipboard
    button.textContent = "Selected";
  }
  setTimeout(() => (button.textContent = "Copy"), 1500);
}

filter.addEventListener("input", applyFilter);
document.addEventListener("click", ({ target }) => {
  const link = target.closest("a");
  if (link) openRow(link.hash);
  if (target.matches(".command button")) copyCommand(target);
});
document.addEventListener("toggle", ({ target }) => parseStory(target), true);
addEventListener("beforeprint", () => document.querySelectorAll(".test, .repetition").forEach(parseStory));
filter.hidden = false;
document.body.classList.add("scripted");
openRow(location.hash);
