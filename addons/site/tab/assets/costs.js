// What makes computing dearer than usual, where the browser tells. Firefox and Safari tell neither.

/** @type {Navigator & {getBattery?: () => Promise<EventTarget & {charging: boolean}>, connection?: EventTarget & {type?: string, saveData?: boolean}}} */
const device = navigator;
const battery = async () => device.getBattery?.().catch(() => undefined);

/** Says it in sentences; "" if there is nothing. */
export async function costly() {
  const onBattery = (await battery())?.charging === false, metered = device.connection?.saveData || device.connection?.type === "cellular";
  return (onBattery ? "This device is running on battery. " : "") + (metered ? "Your network may charge for data. " : "");
}

/** @param {() => void} changed is called when that may have changed */
export async function watchCosts(changed) {
  device.connection?.addEventListener("change", changed);
  (await battery())?.addEventListener("chargingchange", changed);
}
