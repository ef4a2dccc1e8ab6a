// The data embedded in the page, and the translation of the scripts' own texts.

export const data = JSON.parse(document.getElementById("data").textContent);

/** Translates a text and fills its placeholders: `t("moment {} of {}", 1, 2)`. */
export const t = (text, ...values) => {
  let next = 0;
  const value = (_, place) => values[place === "" ? next++ : +place];
  return (data.words?.[text] ?? text).replace(/\{(\d*)\}/g, value);
};
