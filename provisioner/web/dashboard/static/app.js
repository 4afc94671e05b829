// This script shows whether a page is live, updates texts such as "5 min ago", and makes the copy buttons work.
// htmx and the server do everything else.
(function () {
  "use strict";

  // How far the server's clock is ahead of the browser's. Ages are measured with the server's clock.
  var ahead = Date.parse(document.body.dataset.now) - Date.now();

  // Like the function short in funcs.go.
  function short(seconds) {
    if (seconds < 60) return Math.max(seconds, 0) + " s";
    if (seconds < 3600) return Math.floor(seconds / 60) + " min";
    if (seconds < 86400) return Math.floor(seconds / 3600) + " h " + (Math.floor(seconds / 60) % 60) + " min";
    return Math.floor(seconds / 86400) + " d " + (Math.floor(seconds / 3600) % 24) + " h";
  }

  function updateAges() {
    var now = Date.now() + ahead;
    document.querySelectorAll("span.ago").forEach(function (span) {
      var time = span.previousElementSibling;
      if (!time || !time.dateTime) return;
      var text = short(Math.floor((now - Date.parse(time.dateTime)) / 1000)) + " ago";
      if (span.textContent !== text) span.textContent = text;
    });
  }
  setInterval(function () { if (!document.hidden) updateAges(); }, 5000);

  // Copy buttons are hidden in the HTML, because they do not work without this script.
  function showCopyButtons() {
    document.querySelectorAll("button.copy[hidden]").forEach(function (b) { b.hidden = false; });
  }
  function select(element) {
    var range = document.createRange();
    range.selectNodeContents(element);
    var selection = window.getSelection();
    selection.removeAllRanges();
    selection.addRange(range);
  }
  document.addEventListener("click", function (e) {
    var button = e.target.closest && e.target.closest("button.copy");
    if (!button) return;
    var source = button.parentElement.querySelector("pre");
    function show(word) {
      button.textContent = word;
      setTimeout(function () { button.textContent = "Copy"; }, 2000);
    }
    function selectInstead() { select(source); show("Selected"); }
    if (navigator.clipboard) {
      navigator.clipboard.writeText(source.textContent).then(function () { show("Copied"); }, selectInstead);
    } else {
      selectInstead();
    }
  });
  showCopyButtons();

  // An update replaces a whole row. What a person has unfolded in it stays open.
  var unfolded = new Set();
  document.addEventListener("toggle", function (e) {
    if (e.target.open) unfolded.add(e.target.id); else unfolded.delete(e.target.id);
  }, true);
  function unfoldAgain() {
    document.querySelectorAll("details[id]").forEach(function (d) { if (unfolded.has(d.id)) d.open = true; });
  }

  // The state of the page's updates is still (not connected), live, cut (reconnecting) or out (signed out).
  // A live stream sends something every few seconds.
  var silence = 20000, lastMessage = 0, state = "";
  function setState(next, text) {
    var live = document.getElementById("live");
    if (!live || state === next || state === "out" && next === "cut") return;
    state = next;
    live.dataset.state = state;
    document.getElementById("live-word").textContent = text;
    document.getElementById("sign-in").hidden = state !== "out";
  }

  // An update has one template for each element that it replaces.
  function swapElements(live, html) {
    const update = document.createElement("template");
    update.innerHTML = html;

    const swap = (element) => htmx.swap({ text: element.innerHTML, swap: "none", target: live, sourceElement: live });
    return Promise.all(Array.from(update.content.children, swap));
  }
  document.addEventListener("update", async function (e) {
    const live = e.target;
    if (live.id !== "live") return; // the last update of a closed stream arrives at the document

    lastMessage = Date.now();
    await swapElements(live, e.detail.data);

    if (!live.isConnected) return;
    setState("live", "Live");
    showCopyButtons();
    unfoldAgain();
    updateAges();
  });

  function showCut() {
    lastMessage ||= Date.now(); // htmx does not repeat a first request that has failed, so the timer below must
    setState("cut", "Not live, reconnecting");
    checkLogin();
  }
  for (const failure of ["htmx:sse:error", "htmx:response:error", "htmx:error"]) document.addEventListener(failure, showCut);

  // A daemon that was restarted has forgotten all logins. Then reconnecting cannot work.
  function checkLogin() {
    if (state === "out") return;
    fetch(location.href, { redirect: "manual" }).then(function (answer) {
      if (answer.type !== "opaqueredirect") return;
      document.getElementById("sign-in").href = "/login?next=" + encodeURIComponent(location.pathname + location.search);
      setState("out", "Signed out. ");
    }, function () {}); // the daemon does not answer, and htmx tries again
  }
  setInterval(function () {
    if (!lastMessage || document.hidden || Date.now() - lastMessage <= silence) return;
    setState("cut", "Not live, reconnecting");
    lastMessage = Date.now(); // wait as long again before the next attempt
    connect();
  }, 1000);

  // Browsers allow few connections to one server. Therefore a page disconnects when it is hidden or left. When
  // it connects again, the server sends everything.
  var hiding = 0, connection = null;
  document.addEventListener("htmx:sse:after:connection", function (e) { connection = e.detail.connection; });

  // htmx reconnects for as long as the element is in the page, so a copy takes its place.
  function closeStream(live) {
    const fresh = live.cloneNode(true);
    live.replaceWith(fresh);
    connection?.abortController.abort();
    return fresh;
  }
  function connect() {
    var live = document.getElementById("live");
    if (!live || !window.htmx) return;
    htmx.process(closeStream(live));
  }
  function disconnect() {
    var live = document.getElementById("live");
    if (!live || !window.htmx) return;
    closeStream(live);
    lastMessage = 0;
    setState("still", "Paused");
  }
  document.addEventListener("visibilitychange", function () {
    clearTimeout(hiding);
    if (document.hidden) hiding = setTimeout(disconnect, 15000);
    else if (state === "still") connect();
  });
  document.addEventListener("submit", disconnect);
  window.addEventListener("pagehide", disconnect);
  window.addEventListener("pageshow", function (e) { if (e.persisted && state === "still") connect(); });
})();
