// Builds CLI commands that can be pasted into a shell.

import { visible } from "./dom.js";

function quote(word) {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  if (visible(word) === word) return `'${word.replaceAll("'", "'\\''")}'`;
  // Control characters cannot be copied from the page, so the shell must decode them.
  const escapes = [...new TextEncoder().encode(word)].map((byte) => {
    const character = String.fromCharCode(byte);
    return /[\w ./:-]/.test(character) ? character : `\\${byte.toString(8).padStart(3, "0")}`;
  });
  return `$'${escapes.join("")}'`;
}

/** Quotes and joins words. Null, undefined and false are omitted. */
export function shellCommand(...words) {
  return words
    .flat(Infinity)
    .filter((word) => word !== null && word !== undefined && word !== false)
    .map((word) => quote(String(word)))
    .join(" ");
}

/**
 * Returns the words of a command such as "topic create". A flag value can be a list, or true
 * for a flag without a value. An argument that starts with a dash is placed after `--`.
 */
export function commandWords(name, positionals, flags = {}) {
  const options = Object.entries(flags).flatMap(([flag, values]) =>
    [values ?? []].flat().flatMap((value) => (value === true ? `--${flag}` : [`--${flag}`, value])),
  );
  const needsSeparator = positionals.some((word) => String(word).startsWith("-"));
  const rest = needsSeparator ? [options, "--", positionals] : [positionals, options];
  return [name.split(" "), rest].flat(Infinity);
}
