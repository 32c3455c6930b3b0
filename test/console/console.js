// Drives Chromium against the three nodes of test_console.py. It writes screenshots to the directory PICTURES.
const assert = require("assert"), fs = require("fs"), { once } = require("events"), { spawn, execFileSync } = require("child_process");
const { chromium } = require("playwright-core"), axe = require("axe-core");

const { env } = process, bin = env.TARN_BIN, dir = env.TARN_TEST_DIR, children = [];
const tarn = (...args) => execFileSync(bin, args, { env, encoding: "utf8", stdio: "pipe" }).trim();
const disks = () => JSON.parse(tarn("disk", "list", "--output", "json"));
process.on("exit", () => children.forEach((child) => child.kill("SIGKILL")));

// control has the test kit kill, freeze or restart a node; see run_script there.
async function control(action, node) {
  console.log(`@${action} ${node}`);
  await once(process.stdin, "data");
}

async function login(browser, ...credentials) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 800 } })).newPage();
  page.setDefaultTimeout(90000);
  page.on("dialog", () => assert.fail("a name ran as a script"));
  page.on("pageerror", (error) => assert.fail(error));
  await page.goto(tarn("console", ...credentials));
  if (credentials.length) await check(page, "link");
  await page.click("main button");
  await page.waitForSelector("nav");
  return page;
}

// check runs axe-core in dark, on a phone and in light, and takes the screenshots.
async function check(page, name) {
  for (const [colorScheme, width, suffix] of [["dark", 390, "-phone"], ["dark", 1280, "-dark"], ["light", 1280, ""]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 600 });
    await page.screenshot({ path: `${process.env.PICTURES}/${name}${suffix}.png`, fullPage: true });
    const { violations } = await page.evaluate(axe.source + ";axe.run()");
    assert.deepEqual(violations.filter((v) => ["serious", "critical"].includes(v.impact)).map((v) => `${name}: ${v.id}: ${v.nodes[0].html}`), []);
    assert(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), name + " is wider than the screen");
  }
  console.log("ok", name);
}

// runCommands runs the commands that a page shows, except those that contain a text.
async function runCommands(page, except = "\0") {
  const commands = (await page.locator(".command").allTextContents()).filter((command) => !command.includes(except));
  assert(commands.length > 0);
  for (const command of commands) execFileSync("sh", ["-c", command.replace(/^tarn/, '"$TARN_BIN"')], { env, cwd: dir, stdio: "pipe" });
}

// drop drags a file from outside the browser onto the Tables page.
async function drop(page, name, rows) {
  fs.writeFileSync(`${dir}/${name}`, rows.join("\n"));
  await page.click("nav >> text=Tables");
  await page.waitForURL(/tables/);
  const input = await page.context().newCDPSession(page), data = { items: [], files: [`${dir}/${name}`], dragOperationsMask: 1 };
  const drag = (type) => input.send("Input.dispatchDragEvent", { type, x: 600, y: 400, data });
  await drag("dragEnter");
  await drag("dragOver");
  await page.waitForSelector("#drop.over");
  await drag("drop");
  await page.waitForSelector("#load");
}

async function run(page, sql, button) {
  await page.goto(new URL("/sql", page.url()).href);
  await page.fill("textarea", sql);
  await page.click(`button:text-is("${button}")`);
  await page.waitForSelector("#result");
  return page.innerText("#result");
}

const post = async (page, path, form) =>
  page.request.post(new URL(path, page.url()).href, { form: { csrf: await page.inputValue("header [name=csrf]"), ...form } });

const loaded = (page, move) => Promise.all([page.waitForEvent("load"), move()]);
const follow = (page, selector) => loaded(page, () => page.click(selector));
const visit = (page, path) => page.goto(new URL(path, page.url()).href);
const rowsOf = (sql) => tarn("query", "--output", "csv", sql).split("\n").slice(1).join(" ");

async function loadsFile(page) {
  const order = (_, i) => `${new Date(Date.UTC(2025, 0, 1 + i % 53)).toISOString().slice(0, 10)},${["DE", "FR", "SE"][i % 3]},${(20 + i % 53 * (1 + i % 3) / 4 + i * i % 97 / 2).toFixed(2)}`;
  await drop(page, "orders.csv", ["day,country,total", ...Array.from({ length: 1590 }, order)]);
  await page.fill("[name='type:total']", "DECIMAL(12,2)");
  await page.waitForSelector(`#load-command:has-text("--create --types 'total=DECIMAL(12,2)'")`);
  assert.match(await page.innerText("#load-command"), /Creates the table orders/);
  await check(page, "upload");
  await runCommands(page, "--create");
  await page.click("button.primary");
  await page.click("[role=status]:has-text('1,590') a");
  await page.waitForURL(/table\?/);
  assert.match(await page.innerText("main"), /1,590[^]*DECIMAL\(12, ?2\)/);
  assert.deepEqual(await page.locator("div.error").allInnerTexts(), []);
}

async function showsTables(page) {
  tarn("ingest", "sales", dir + "/orders.csv", "--create", "--partition-by", "country,month(day)");
  for (let i = 0; i < 11; i++) tarn("ingest", "sales", dir + "/orders.csv");
  for (const { disk, tier } of disks()) tarn("disk", "alter", disk, "cost=" + (tier === "hot" ? 20 : 4));
  await page.click("nav >> text=Tables");
  await page.click("th >> text=Rows");
  await page.waitForSelector("tbody tr:first-child:has-text('sales')");
  await check(page, "tables");
  await runCommands(page);
  await page.click("a:text-is('sales')");
  await page.waitForSelector("#partitions tr:has-text('country=SE'):has-text('hot')");
  await check(page, "table");
  await runCommands(page);
  assert.doesNotMatch(await page.innerText("#history"), /create/);
  await page.click("#history [rel=next]");
  await page.waitForURL(/history=2/);
  assert.doesNotMatch(await page.innerText("#history tbody"), /^13\s/m);
  await page.goto(page.url().replace("history=2", "history=999"));
  assert.match(await page.innerText("#history"), /create/);
}

async function escapesNames(page) {
  const name = "<script>alert(1)</script><img src=x onerror=alert(1)>";
  await drop(page, "<odd>-raw.csv", [name + ",n", name + ",1"]);
  await page.reload();
  assert.equal(await page.inputValue("[name=table]"), "odd_raw");
  await page.fill("[name=table]", name);
  await page.click("button.primary");
  await page.waitForSelector("div.error:has-text('<script>')"); // Tarn refuses this table name
  assert.equal(await page.inputValue("[name=table]"), name);
  assert.equal(await page.locator("main script, main img").count(), 0);
  await check(page, "refusal");
  await page.fill("[name=table]", "odd");
  await page.click("button.primary");
  await page.click("[role=status] a");
  await page.waitForSelector("th:has-text('<script>')");
  assert.equal(await page.locator("main script, main img").count(), 0);
  for (const [sql, button] of [[`CREATE TABLE "${name}" (n BIGINT)`, "Run"], ["SELECT * FROM odd", "Chart"], ["SELECT * FROM odd", "Plan"]]) {
    await run(page, sql, button);
    assert.equal(await page.locator("main script, main img").count(), 0);
  }
  await page.goto(new URL("/table?name=" + encodeURIComponent(name), page.url()).href);
  assert.match(await page.innerText("div.error"), /<script>/);
}

async function runsSQL(page) {
  await run(page, "SELECT day, country, sum(total) AS revenue\nFROM orders\nGROUP BY day, country", "Chart");
  assert.equal(await page.locator("#result polyline").count(), 3);
  await page.waitForSelector("#schema details[open]:has-text('orders') li:has-text('country')");
  await check(page, "sql");
  await runCommands(page);
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("text=Download CSV")]);
  assert.equal(fs.readFileSync(await download.path(), "utf8").trim().split("\n").length, 1 + 53 * 3);

  await run(page, "BEGIN;\nINSERT INTO odd (n) VALUES (2);\nCOMMIT;\nSELECT country, count(*) AS orders, sum(total) AS revenue FROM orders GROUP BY 1 ORDER BY 1;\nSELECT nothing FROM orders", "Run");
  await check(page, "script");
  await run(page, "SELECT country, sum(total) FROM orders WHERE day > DATE '2025-02-01' GROUP BY 1", "Plan");
  await check(page, "plan");
  await runCommands(page);
  await run(page, "SELECT sum(n) AS total FROM odd", "Run");
  await page.check("#repeat [type=checkbox]");
  tarn("sql", "-c", "INSERT INTO odd (n) VALUES (700)");
  await page.waitForSelector("#result td:text-is('703')");
}

async function runsSelection(page) {
  const query = "SELECT s, n\nFROM kept", script = `\n-- 🏔 größer\nDELETE FROM kept;\n${query};\nDELETE FROM kept;`;
  const editor = page.locator("textarea");
  const select = (start, length) => editor.evaluate((e, range) => e.setSelectionRange(...range), [start, start + length]);
  const press = () => editor.press("Control+Enter");
  const click = (button) => () => page.click(`button:text-is("${button}")`);
  await run(page, "CREATE TABLE kept (s TEXT, n BIGINT); INSERT INTO kept VALUES ('a', 42)", "Run");
  await editor.fill(script);
  await select(script.indexOf(query), query.length);

  for (const submit of [press, press, click("Run"), click("Chart"), click("Plan")]) {
    await Promise.all([page.waitForEvent("load"), submit()]);
    assert.deepEqual(await page.locator("div.error").allInnerTexts(), []);
    assert.equal(await page.inputValue("#repeat [name=sql]"), query);
    assert.equal(await editor.inputValue(), script);
  }
  const [download] = await Promise.all([page.waitForEvent("download"), click("Download CSV for programs")()]);
  assert.equal(fs.readFileSync(await download.path(), "utf8"), "s,n\na,42\n");

  await select(0, 0);
  await Promise.all([page.waitForEvent("load"), press()]);
  assert.match(await page.innerText("#result"), /1 row deleted/);
  tarn("sql", "-c", "DROP TABLE kept");
  console.log("ok selection");
}

async function writesOnce(page) {
  const count = () => tarn("query", "--output", "csv", "SELECT count(*) FROM clicks").split("\n")[1];
  tarn("sql", "-c", "CREATE TABLE clicks (n BIGINT)");
  await run(page, "INSERT INTO clicks VALUES (1)", "Run");
  for (const move of [() => page.reload(), () => page.click("nav >> text=Tables"), () => page.goBack(), () => page.goBack(), () => page.goForward()]) {
    await Promise.all([page.waitForEvent("load"), move()]);
  }
  assert.match(await page.innerText("#result"), /1 row/);
  assert.equal(count(), "1");

  // The node receives the form, and the browser sends it again without having seen the response.
  await page.route(/\/sql\?form=/, async (route) => {
    await route.fetch({ maxRedirects: 0 });
    await route.continue();
  }, { times: 1 });
  await Promise.all([page.waitForEvent("load"), page.dblclick("button:text-is('Run')")]);
  assert.match(await page.innerText("#result"), /1 row/);
  assert.equal(count(), "2");
  tarn("sql", "-c", "DROP TABLE clicks");
  console.log("ok one write");
}

async function keepsText(browser) {
  tarn("sql", "-c", `CREATE TABLE "sales & more" (sold DATE)`);
  const page = await login(browser), text = "SELECT 'private' -- größer\nFROM orders";
  const go = (move) => Promise.all([page.waitForEvent("load"), move()]), tab = (name) => () => page.click("nav >> text=" + name);
  await go(tab("SQL"));
  await page.locator("textarea").pressSequentially(text);
  for (const moves of [[() => page.reload()], [tab("Tables"), () => page.goBack()], [tab("Tables"), tab("SQL")]]) {
    for (const move of moves) await go(move);
    assert.equal(await page.inputValue("textarea"), text);
  }

  await page.waitForSelector("#schema details[open]");
  await page.fill("#find input", "sal");
  await page.waitForSelector("#schema details[open]", { state: "detached" });
  await page.click("#schema summary:has-text('sales & more')");
  await page.waitForSelector("#schema li:has-text('sold'):has-text('DATE')");

  await page.goto(new URL("/table?name=sales", page.url()).href);
  await go(() => page.click("text=Open in SQL"));
  await Promise.all([page.waitForResponse(/draft/), page.keyboard.type("0")]);
  await page.reload();
  assert.match(await page.inputValue("textarea"), /sales LIMIT 100/);
  await page.click("#replaced summary");
  assert.equal(await page.innerText("#replaced pre >> nth=0"), text);
  await page.waitForSelector("#schema details[open]");
  await check(page, "editor");

  // The next user of this tab goes back through its whole history.
  await go(() => page.click("text=Log out"));
  await page.goto(tarn("console"));
  await go(() => page.click("main button"));
  let editors = 0;
  while (await page.goBack() && page.url() !== "about:blank") {
    assert.doesNotMatch(await page.content(), /private/);
    for (const editor of await page.locator("textarea").all()) {
      assert.equal(await editor.inputValue(), "");
      editors++;
    }
  }
  assert(editors > 0);
  assert.deepEqual((await page.context().storageState()).origins, []);
  await page.context().close();
  tarn("sql", "-c", `DROP TABLE "sales & more"`);
}

async function losesNoText(page) {
  const type = (tab, text) => Promise.all([tab.waitForResponse(/draft/), tab.fill("textarea", text)]);
  const newer = await page.context().newPage();
  await visit(page, "/sql");
  await type(page, "SELECT 'older'");
  await newer.goto(page.url());
  await type(newer, "SELECT 'newer'");
  await newer.close();
  await page.reload();
  for (const table of ["orders", "sales"]) {
    await visit(page, "/table?name=" + table);
    await follow(page, "text=Open in SQL");
    await follow(page, "button.primary");
  }
  assert.match(await page.textContent("#replaced"), /FROM orders[^]*'newer'[^]*'older'/);

  await page.route("**/*", (route) => route.fulfill({ status: 401 }));
  await type(page, "SELECT 'unsaved'");
  await Promise.all([page.waitForResponse(/draft/), page.click("button.primary")]);
  await page.waitForSelector("#stale");
  assert.equal(await page.inputValue("textarea"), "SELECT 'unsaved'");
  await page.unroute("**/*");
  await follow(page, "button.primary");
  assert.match(await page.innerText("#result"), /unsaved/);
  console.log("ok no lost text");
}

async function explainsScripts(page) {
  await page.setViewportSize({ width: 1366, height: 768 });
  await run(page, "CREATE TABLE held (n BIGINT)", "Run");
  const last = "INSERT INTO held VALUES (1)", script = "SELECT 1;\n".repeat(39) + last;
  await page.fill("textarea", script);
  await page.keyboard.press("Shift+Home");
  await page.keyboard.down("Control");
  await loaded(page, () => page.keyboard.down("Enter"));
  await page.waitForSelector("textarea:focus");
  await page.keyboard.down("Enter"); // the key is still held
  for (const key of ["Enter", "Control"]) await page.keyboard.up(key);
  await page.screenshot({ path: `${env.PICTURES}/long-script.png` });
  assert(await page.evaluate("editor.sql.scrollTop > 0 && result.getBoundingClientRect().bottom <= innerHeight + 1"));
  await Promise.all([page.waitForResponse(/draft/), page.keyboard.type(";")]);
  assert.equal(await page.inputValue("textarea"), script + ";");
  assert.equal(rowsOf("SELECT * FROM held"), "1");

  const cells = "SELECT 'a  b\nc' AS spaced, '" + "long ".repeat(200) + "end' AS long FROM held;\n";
  assert.match(await run(page, cells + "SELECT n\nFROM held WHERE n = = 1;\nDROP TABLE held", "Run"), /a {2}b\nc[^]*1 statement after the failed/);
  assert.match(await page.innerText(".error pre"), /line 4: FROM held/);
  await page.click("#result td summary");
  assert.match(await page.innerText("#result td details"), /long end/);
  await check(page, "syntax-error");
  await run(page, "SELECT country, month(day), sum(total) FROM orders GROUP BY 1, 2", "Chart");
  assert.equal(await page.locator("#result .chart").count(), 1);
  await run(page, "DROP TABLE held", "Run");

  assert.equal((await visit(page, "/nothing")).status(), 404);
  await page.waitForSelector("nav");
}

async function loadsWithOptions(page) {
  const load = async (button = "button.primary") => {
    await page.fill("[name=table]", "days");
    await follow(page, button);
    return page.innerText("main");
  };
  await drop(page, "first.csv", ["invoice,item", "1,lamp"]);
  assert.match(await load(), /Rows added to days: 1/);
  await drop(page, "renamed.csv", ["invoice,item", "1,lamp"]);
  assert.match(await load(), /an earlier upload with the same content/);
  await check(page, "repeated-upload");
  assert.match(await load("[name=again]"), /Rows added to days: 1/);

  await drop(page, "credit.csv", ["invoice,item", "C2,desk"]);
  assert.match(await load(), /"C2" is not of type BIGINT[^]*--evolve/);
  await check(page, "options");
  await page.check("[name='option:evolve']");
  assert.match(await load(), /Rows added to days: 1/);
  await drop(page, "bare.csv", ["C3,none"]);
  await page.click("#options summary");
  await page.selectOption("[name='option:header']", "false");
  await page.fill("[name='option:null']", "none,");
  assert.match(await load(), /Rows added to days: 1[^]*--header=false --null=none --null=''/);
  await drop(page, "narrow.csv", ["invoice", "C4"]);
  assert.match(await load(), /lacks the table's column "item"/);
  await check(page, "loaded");
  assert.equal(rowsOf("SELECT * FROM days ORDER BY invoice"), "1,lamp 1,lamp C2,desk C3, C4,");
}

async function undoesChanges(page) {
  const runLink = async (selector) => {
    await visit(page, "/table?name=days");
    await follow(page, selector);
    await follow(page, "button.primary");
    return page.innerText("#result");
  };
  tarn("sql", "-c", "DELETE FROM days WHERE item IS NULL");
  assert.doesNotMatch(await runLink("#history tr:has-text('delete') >> text=Rows"), /C3/);
  await runLink("#history tr:has-text('delete') >> text=Undo");
  assert.match(await runLink("#loads tr:has-text('credit.csv') >> text=Rows"), /desk[^]*1 row/);
  assert.match(await runLink("#loads tr:has-text('renamed.csv') >> text=Revert"), /1 row deleted/);
  assert.equal(rowsOf("SELECT * FROM days ORDER BY invoice"), "1,lamp C2,desk C3, C4,");
  await visit(page, "/table?name=days");
  assert.match(await page.innerText("#history"), /rollback.*version \d/);
  await check(page, "history");
  tarn("sql", "-c", "DROP TABLE days");
}

async function browsesBucket(page) {
  const name = "<img src=x onerror=alert(1)>.html", content = "<script>alert(1)</script>" + "x".repeat(3 << 20);
  const upload = async (folder, name, mimeType, text) => {
    await page.fill("[name=folder]", folder);
    await page.setInputFiles("#file", { name, mimeType, buffer: Buffer.from(text) });
    await page.getByRole("link", { name, exact: true }).waitFor();
  };
  await page.click("nav >> text=Buckets");
  await page.fill("#name", "photos");
  await page.click("#create button");
  await upload("2026", "cat.jpg", "image/jpeg", "meow");
  await upload("drafts", name, "text/html", content);
  await page.getByRole("link", { name, exact: true }).click();
  await page.waitForSelector("#object:has-text('text/html')");
  assert.equal(await page.locator("main script, main img").count(), 0);
  await page.click("summary");
  await check(page, "object");
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("text=Download")]);
  assert(fs.readFileSync(await download.path(), "utf8") === content);

  const object = page.url();
  await page.click("h1 >> text=2026/");
  await page.waitForSelector("#objects >> text=drafts/");
  await check(page, "bucket");
  await runCommands(page);
  await page.goto(object);
  await page.click("summary");
  await page.click("#delete button");
  await page.waitForSelector("text=There are no objects here");
  await page.click("nav >> text=Buckets");
  await page.waitForSelector("#buckets td:text-is('1')");
  await check(page, "buckets");
  await runCommands(page, "create");
  await visit(page, "/tables?filter=photos");
  assert.deepEqual(await page.locator("#tables td a").allInnerTexts(), ["photos.objects"]);
}

async function worksByKeyboard(page) {
  const focused = () => page.evaluate(() => {
    const e = document.activeElement;
    return getComputedStyle(e).outlineStyle !== "none" && e.getBoundingClientRect().top >= 0 ? e.textContent.trim() : "invisible focus";
  });
  await page.goto(new URL("/tables", page.url()).href);
  for (const want of ["Skip to content", "Tarn", "Overview", "Cluster", "Tables", "Buckets", "SQL", "Activity", "Streams", "Access", "Log out"]) {
    await page.keyboard.press("Tab");
    assert.equal(await focused(), want);
  }
  await page.reload();
  for (const key of ["Tab", "Enter", "Tab"]) await page.keyboard.press(key);
  assert.equal(await page.evaluate("document.activeElement.id"), "file");

  await page.goto(new URL("/sql", page.url()).href);
  await page.waitForSelector("textarea:focus");
  await page.keyboard.press("Control+A");
  await page.keyboard.type("SELECT count(*) FROM orde");
  await page.keyboard.press("Control+Space");
  await page.waitForFunction(() => document.querySelector("textarea").value.endsWith("orders"));
  await page.keyboard.press("Control+Enter");
  await page.waitForSelector("#result td:text-is('1590')");
  console.log("ok keyboard");
}

async function limitsReader(browser) {
  const token = tarn("token", "create", "bob", "--role", "reader");
  fs.writeFileSync(dir + "/ca.pem", tarn("cluster", "ca"));
  const reader = await login(browser, "--cert", "", "--ca", dir + "/ca.pem", "--token", token);
  assert.match(await run(reader, "DROP TABLE orders", "Run"), /role/);
  assert.match(await run(reader, "SELECT count(*) FROM orders", "Run"), /1590/);
  const multipart = { csrf: await reader.inputValue("header [name=csrf]"), file: { name: "a.csv", mimeType: "text/csv", buffer: Buffer.from("n\n1") } };
  assert.equal((await reader.request.post(new URL("/upload", reader.url()).href, { multipart })).status(), 403);
  assert.equal((await reader.request.post(new URL("/put?bucket=photos", reader.url()).href, { multipart })).status(), 403);
  for (const tab of ["Overview", "Cluster", "Tables", "Buckets", "Activity"]) {
    await reader.click("nav >> text=" + tab);
    await reader.waitForSelector(`h1:text-is('${tab}')`);
    await reader.waitForSelector("[data-deferred] > a", { state: "detached" });
    assert.deepEqual(await reader.locator("div.error, #audit, #drop, #create").allInnerTexts(), []);
  }
  return reader;
}

async function cancelsQuery(page, reader) {
  // Nobody reads this result, so the query runs until it is cancelled.
  fs.writeFileSync(dir + "/big.csv", "n,text\n" + Array.from({ length: 200000 }, (_, i) => `${i},${"x".repeat(100)}${(i * 7919 % 100003).toString(36)}${Math.random()}`).join("\n"));
  tarn("ingest", "big", dir + "/big.csv", "--create");
  fs.mkdirSync(dir + "/shelf");
  tarn("vault", "create", "shelf", dir + "/shelf");
  tarn("backup", "create", "shelf", "--every", "6h");
  const wide = Array.from({ length: 12 }, (_, i) => `text || '${i}' AS c${i}`).join(", ");
  const runaway = spawn(bin, ["query", "--cert", dir + "/ana.pem", "--output", "csv", `SELECT ${wide} FROM big`], { env });
  children.push(runaway);
  const ended = new Promise((resolve) => runaway.once("exit", resolve));
  await page.click("nav >> text=Activity");
  const cancel = page.locator(".query:has(b:text-is('ana')) button"), id = await cancel.getAttribute("value");
  await page.waitForSelector("#backups tr:has-text('MiB')");
  await page.waitForSelector("#finished tr:has-text('FROM orders')");
  assert.doesNotMatch(await page.innerText("#finished tbody"), /system\.(partitions|query_log)/);
  await check(page, "activity");
  await runCommands(page, "kill");
  await page.click("#audit [rel=next]");
  await page.waitForSelector("#audit .pager:has-text('11–')");

  assert.doesNotMatch(await reader.innerText("#queries"), /FROM big/);
  await reader.waitForSelector("#finished tr:has-text('FROM orders')"); // from the editor
  assert.deepEqual(new Set(await reader.locator("#finished td:nth-child(2)").allInnerTexts()), new Set(["bob"]));
  assert.equal((await post(reader, "/kill", { id })).status(), 400);

  const before = await cancel.elementHandle();
  await cancel.focus();
  await page.waitForFunction((button) => !button.isConnected, before); // the focus must survive a refresh
  await Promise.all([page.waitForResponse(/kill/), page.keyboard.press("Enter")]);
  runaway.stdout.resume();
  assert.notEqual(await ended, 0);
}

async function endsRevokedSession(reader) {
  tarn("token", "revoke", "bob");
  await reader.waitForSelector("#stale");
  assert.equal((await reader.reload()).status(), 401);
  await reader.reload();
  assert.match(await reader.innerText("main"), /not logged in/);
  await check(reader, "login");
}

async function watchesRepair(page) {
  await page.click("nav >> text=Cluster");
  // A restart of n2 would add its removed disk again, because the path stays in its flags.
  const fullest = disks().filter(disk => disk.node !== "n2").sort((a, b) => b.used - a.used)[0];
  tarn("disk", "drain", fullest.disk);
  await page.waitForFunction(() => { const bar = document.querySelector("progress.repair"); return bar?.position > 0 && bar.position < 1; });
  await check(page, "repair");
  await page.waitForSelector("progress.repair", { state: "detached" });
  tarn("disk", "remove", fullest.disk);
}

async function watchesNode(page) {
  await control("kill", "n2");
  await page.waitForSelector("[data-node=n2].down");
  await check(page, "cluster");
  await control("restart", "n2");
  await page.waitForSelector("[data-node=n2].up");
  await page.waitForSelector(".health.ok");
  await runCommands(page);
}

async function showsOverview(page) {
  await page.click("nav >> text=Overview");
  await page.waitForSelector("#plots section");
  assert.deepEqual(await page.locator("#plots .error").allInnerTexts(), []);
  assert.equal(await page.locator("#plots polyline").count(), 4);
  await check(page, "overview");
}

async function showsStreams(page) {
  tarn("sql", "-c", "CREATE TABLE payments (id BIGINT PRIMARY KEY) WITH (topic = 'json', changes = '7 days')");
  tarn("webhook", "create", "payments", "billing", "--url", "http://127.0.0.1:1/hook");
  await page.click("nav >> text=Streams");
  assert.match(await page.innerText("#topics"), /payments\s+json/);
  assert.match(await page.innerText("#feeds"), /payments\s+7 days/);
  assert.match(await page.innerText("#webhooks"), /billing[^]*active/);
  await check(page, "streams");
}

async function explainsAccess(page) {
  tarn("sql", "-c", `CREATE ROLE analyst; CREATE USER eve IN ROLE analyst ATTRIBUTES (country = 'DE'); CREATE TABLE people (country VARCHAR, email VARCHAR);
    GRANT SELECT ON people TO analyst; CREATE POLICY own ON people TO analyst USING (country = user_attribute('country'));
    ALTER TABLE people ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING keyed_hash(value)`);
  await page.click("nav >> text=Access");
  await page.fill("#explain [name=user]", "eve");
  await page.fill("#explain [name=table]", "people");
  await page.click("text=Explain access");
  await page.waitForSelector("#explain td >> text=granted to analyst");
  assert.match(await page.innerText("#explain"), /country = 'DE'[^]*hide/);
  await check(page, "access");
}

async function guidesGrantee(browser) {
  tarn("sql", "-c", "CREATE USER kim; GRANT SELECT (country) ON orders TO kim");
  const page = await login(browser, "--cert", "", "--ca", dir + "/ca.pem", "--token", tarn("token", "create", "kim", "--role", "kim"));
  await page.waitForURL(/tables/);
  await follow(page, "a:text-is('orders')");
  assert.deepEqual(await page.locator("#preview th").allInnerTexts(), ["country"]);
  assert.deepEqual(await page.locator("div.error").allInnerTexts(), []);
  await page.context().close();
}

// A frozen node accepts connections and never answers.
async function survivesFailures(browser, page) {
  await control("freeze", "n2");
  await page.click("nav >> text=Cluster");
  await page.waitForSelector("[data-node=n2]:not(.up)");
  for (const path of ["/", "/cluster", "/activity", "/tables", "/table?name=orders", "/plots"]) {
    assert.equal((await page.goto(new URL(path, page.url()).href)).status(), 200, path);
    if (["/", "/cluster"].includes(path)) assert.match(await page.innerText(".health"), /n2/);
  }
  console.log("ok with a frozen node");

  await control("kill", "n1");
  const alone = await login(browser);
  await alone.waitForSelector(".health.danger");
  await alone.waitForSelector("#plots .error");
  await check(alone, "no-quorum");
  await alone.click("nav >> text=Cluster");
  await alone.waitForSelector("[data-node=n1]:not(.up)");
  assert.equal(await alone.locator(".disk").count(), 8);
  assert.deepEqual(await alone.locator("div.error").allInnerTexts(), []);
}

(async () => {
  tarn("cluster", "cert", "create", "ana", "--role", "reader", "--out", dir + "/ana.pem");
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
  const page = await login(browser);

  assert.match(await page.innerText("#live"), /no tables yet. Load a file/);
  for (const step of [loadsFile, loadsWithOptions, undoesChanges, showsTables, () => keepsText(browser), losesNoText, explainsScripts]) await step(page);
  for (const step of [escapesNames, runsSQL, runsSelection, writesOnce, browsesBucket, worksByKeyboard]) await step(page);
  const reader = await limitsReader(browser);
  await cancelsQuery(page, reader);
  await endsRevokedSession(reader);
  for (const step of [watchesRepair, watchesNode, showsOverview, showsStreams, explainsAccess, () => guidesGrantee(browser)]) await step(page);
  await survivesFailures(browser, page);
  await browser.close();
  process.exit(0);
})().catch((error) => { console.error(error); process.exit(1); });
