// A project's button is a link to /give, the only page that may run programs. This script leaves word of the visitor's
// click for that page, which then starts without a second one. No other site can write to this storage.
document.addEventListener("click", (event) => {
  const button = event.target instanceof Element && event.target.closest("a[data-starts]");
  const elsewhere = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey; // it does not open in this tab
  if (!(button instanceof HTMLAnchorElement) || !event.isTrusted || elsewhere) return;
  try {
    sessionStorage.setItem("sheaf click", JSON.stringify({ href: button.href, time: Date.now() }));
  } catch { /* /give has a button too */ }
});
