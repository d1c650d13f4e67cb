// The login form.

import { post } from "./api.js";
import { fill, h } from "./dom.js";
import { field, notice } from "./widgets.js";

export function showLogin(main, onSuccess) {
  const user = h("input", { name: "user", autocomplete: "username", required: true });
  const password = h("input", {
    name: "password",
    type: "password",
    autocomplete: "current-password",
    required: true,
  });
  const failure = h("div", { role: "alert", hidden: true });

  async function onsubmit(event) {
    event.preventDefault();
    try {
      await post("login", { user: user.value, password: password.value });
      onSuccess();
    } catch (error) {
      fill(failure, notice("bad", "Sign-in failed", error.message)).hidden = false;
      password.select();
    }
  }

  document.title = "Sign in · Millrace";
  main.replaceChildren(
    h(
      "form.card.login",
      { method: "post", onsubmit },
      h("h1.brand", h("img", { src: "/assets/favicon.svg", alt: "" }), "Sign in to Millrace"),
      failure,
      field("User name", user),
      field("Password", password),
      h("button.button.primary", "Sign in"),
    ),
  );
  main.setAttribute("aria-busy", "false");
  user.focus();
}
