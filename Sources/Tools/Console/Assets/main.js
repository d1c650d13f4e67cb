// Entry point: loads the session, then shows the login form or the requested page.

import { apiEvents, post } from "./api.js";
import { fill, h } from "./dom.js";
import { poll } from "./feed.js";
import { showLogin } from "./login.js";
import { startRouter, stopRouter } from "./router.js";
import { badge, button, notice } from "./widgets.js";

const main = document.getElementById("main");
let loading = null;

function showSession(session) {
  const signOut = () => {
    sessionStorage.clear();
    post("logout").then(loadSession, loadSession);
  };
  fill(
    document.getElementById("session"),
    session.allow_writes ? badge("Writes allowed", "warning") : badge("Read-only"),
    h("div.detail", session.bootstrap.split(",").slice(0, 3).map((address) => h("div", address))),
    h("span.detail", session.version && `Version ${session.version}`),
    session.user && h("span.detail", `Signed in as ${session.user}`),
    session.login_required && button("Sign out", signOut, "small"),
  );
}

function loadSession() {
  stopRouter();
  loading?.abort();
  loading = new AbortController();
  const onSession = (session) => {
    loading.abort();
    const needsLogin = session.login_required && session.user === null;
    document.body.classList.toggle("signed-out", needsLogin);
    if (needsLogin) return showLogin(main, loadSession);
    if (location.pathname === "/login") history.replaceState(null, "", "/");
    showSession(session);
    startRouter(session);
  };
  const onError = (error) => fill(main, notice("bad", "The request was rejected", error.message));
  poll(loading.signal, "session", {}, onSession, { interval: 0, onError });
}

apiEvents.addEventListener("unauthorized", loadSession);
loadSession();
