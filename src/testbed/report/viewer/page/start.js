// Modules can only be imported by URL, so each inline module gets a blob URL in an import map.
const imports = {};
for (const module of document.querySelectorAll("script[data-module]")) {
  const text = new Blob([module.textContent], { type: "text/javascript" });
  imports[module.dataset.module] = URL.createObjectURL(text);
}
const map = document.createElement("script");
map.type = "importmap";
map.textContent = JSON.stringify({ imports });
document.head.append(map);
import("app");
