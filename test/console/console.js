// Drives Chromium against three real nodes; see make test-console. PICTURES names a directory for screenshots.
const assert = require("assert"), fs = require("fs"), os = require("os"), { spawn, execFileSync } = require("child_process");
const { chromium } = require("playwright-core"), axe = require("axe-core");

const bin = process.env.TARN_BIN, dir = fs.mkdtempSync(os.tmpdir() + "/tarn-console-"), nodes = {}, children = [];
const env = { ...process.env, TARN_ADDR: "127.0.43.1:17460", TARN_CERT: dir + "/n1/admin.pem" };
const tarn = (...args) => execFileSync(bin, args, { env, encoding: "utf8" }).trim();
process.on("exit", () => { children.forEach((child) => child.kill("SIGKILL")); fs.rmSync(dir, { recursive: true, maxRetries: 5 }); });

function start(i, ...more) {
  const host = "127.0.43." + i;
  nodes[i] = spawn(bin, ["server", "--dir", `${dir}/n${i}`, "--name", "n" + i, "--zone", "rack" + i, "--listen", host + ":17460", "--gossip", host + ":17462",
    "--http", host + ":17461", "--watermarks", "none", "--log-level", "error", ...more], { stdio: ["ignore", "pipe", "inherit"] });
  children.push(nodes[i]);
  return new Promise((resolve, reject) => { nodes[i].stdout.once("data", resolve); nodes[i].once("exit", reject); });
}

async function login(browser, ...credentials) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 800 } })).newPage();
  page.setDefaultTimeout(90000);
  page.on("dialog", () => assert.fail("a name ran as a script"));
  page.on("pageerror", (error) => assert.fail(error));
  await page.goto(tarn("console", ...credentials));
  return page;
}

// check runs axe-core in light, and in dark on a phone, and takes the screenshots.
async function check(page, name) {
  for (const [colorScheme, width, suffix] of [["dark", 390, "-phone"], ["light", 1280, ""]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const { violations } = await page.evaluate(axe.source + ";axe.run()");
    assert.deepEqual(violations.filter((v) => ["serious", "critical"].includes(v.impact)).map((v) => `${name}: ${v.id}: ${v.nodes[0].html}`), []);
    assert(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), name + " is wider than the screen");
    if (process.env.PICTURES) await page.screenshot({ path: `${process.env.PICTURES}/${name}${suffix}.png` });
  }
  console.log("ok", name);
}

async function load(page, name, table, rows) {
  await page.click("nav >> text=Tables");
  await page.setInputFiles("#file", { name, mimeType: "text/csv", buffer: Buffer.from(rows.join("\n")) });
  await page.fill("[name=table]", table);
  await check(page, "upload");
  await page.click("button.primary");
  await page.waitForURL(/table\?/);
}

async function run(page, sql, button) {
  await page.goto(new URL("/sql", page.url()).href);
  await page.fill("textarea", sql);
  await page.click(`button:text-is("${button}")`);
  await page.waitForSelector("#result");
  return page.innerText("#result");
}

(async () => {
  tarn("cluster", "init", "--dir", dir + "/n1");
  await start(1);
  for (const i of [2, 3]) await start(i, "--join", env.TARN_ADDR, "--token", tarn("cluster", "token"));
  tarn("cluster", "cert", "issue", "ana", "--role", "reader", "--out", dir + "/ana.pem");
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
  const page = await login(browser);

  const order = (_, i) => `${new Date(Date.UTC(2025, 0, 1 + i % 53)).toISOString().slice(0, 10)},${["DE", "FR", "SE"][i % 3]},${(20 + i % 53 * (1 + i % 3) / 4 + i * i % 97 / 2).toFixed(2)}`;
  await load(page, "orders.csv", "orders", ["day,country,total", ...Array.from({ length: 1590 }, order)]);
  assert.match(await page.innerText(".figures"), /1,590/);
  await check(page, "table");
  await run(page, "SELECT day, country, sum(total) AS revenue\nFROM orders\nGROUP BY day, country", "Chart");
  assert.equal(await page.locator("#result polyline").count(), 3);
  await check(page, "sql");

  const reader = await login(browser, "--cert", dir + "/ana.pem");
  assert.match(await run(reader, "DROP TABLE orders", "Run"), /role/);
  assert.match(await run(reader, "SELECT count(*) FROM orders", "Run"), /1590/);

  // Nobody reads this result, so the query runs until it is cancelled.
  fs.writeFileSync(dir + "/big.csv", "n,text\n" + Array.from({ length: 200000 }, (_, i) => `${i},${"x".repeat(100)}${i}`).join("\n"));
  tarn("ingest", "big", dir + "/big.csv", "--create");
  const wide = Array.from({ length: 12 }, (_, i) => `text || '${i}' AS c${i}`).join(", ");
  const runaway = spawn(bin, ["query", "--cert", dir + "/ana.pem", "--output", "csv", `SELECT ${wide} FROM big`], { env });
  children.push(runaway);
  const ended = new Promise((resolve) => runaway.once("exit", resolve));
  await page.click("nav >> text=Activity");
  await page.waitForSelector("#live tr:has-text('ana')");
  await check(page, "activity");
  await Promise.all([page.waitForResponse(/kill/), page.click("#live tr:has-text('ana') button")]);
  runaway.stdout.resume();
  assert.notEqual(await ended, 0);

  await page.click("nav >> text=Overview");
  await page.waitForSelector("#plots section");
  assert.deepEqual(await page.locator("#plots .error").allInnerTexts(), []);
  await check(page, "overview");

  await page.click("nav >> text=Cluster");
  nodes[3].kill("SIGKILL");
  await page.waitForSelector("[data-node=n3]:not(.up)");
  await check(page, "cluster");
  await start(3);
  await page.waitForSelector("[data-node=n3].up");

  nodes[2].kill("SIGKILL");
  nodes[3].kill("SIGKILL");
  const alone = await login(browser);
  await alone.waitForSelector(".health:not(.ok)");
  await alone.click("nav >> text=Cluster");
  await alone.waitForSelector("[data-node=n2]:not(.up)");
  console.log("ok without a quorum");
  await browser.close();
  process.exit(0);
})().catch((error) => { console.error(error); process.exit(1); });
