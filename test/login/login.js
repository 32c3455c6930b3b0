// Logs in at a real Keycloak, by device code and in the console, with Chromium. test_login.py starts the node.
const assert = require("assert"), fs = require("fs"), { once } = require("events"), { spawn, execFileSync } = require("child_process");
const { setTimeout: sleep } = require("timers/promises"), { chromium } = require("playwright-core");

const bin = process.env.TARN_BIN, dir = process.env.TARN_TEST_DIR, [host] = process.env.TARN_ADDR.split(":"), children = [];
const issuer = `http://${host}:17480/realms/lake`, query = "SELECT country FROM t", lifetime = 40; // seconds
const env = { ...process.env, TARN_CERT: "", TARN_TOKEN: "", TARN_CA: "", TARN_OUTPUT: "csv", XDG_STATE_HOME: dir };
const run = (program, args, more) => execFileSync(program, args, { env: { ...env, ...more }, encoding: "utf8", stdio: "pipe" }).trim();
const tarn = (...args) => run(bin, args), admin = (...args) => tarn(...args, "--cert", process.env.TARN_CERT);

process.on("SIGINT", () => process.exit(130));
process.on("exit", () => {
  try { tarn("umount", dir + "/mnt"); } catch {} // it was not mounted
  for (const child of children) try { process.kill(-child.pid, "SIGKILL"); } catch {} // it has exited
});

function start(program, ...args) {
  const child = spawn(program, args, { env, detached: true });
  children.push(child);
  child.output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (child.output += text));
  return child;
}

// printed waits until a process has printed a pattern, and consumes its output.
async function printed(child, pattern) {
  for (; !pattern.test(child.output); await sleep(100)) assert(child.exitCode === null, `${child.spawnargs.join(" ")} has exited:\n${child.output}`);
  const match = child.output.match(pattern);
  child.output = "";
  return match;
}

async function startKeycloak() {
  fs.mkdirSync(dir + "/keycloak/data/import", { recursive: true });
  run("tar", ["xzf", process.env.KEYCLOAK, "--strip-components=1", "-C", dir + "/keycloak"]);
  fs.copyFileSync(__dirname + "/realm.json", dir + "/keycloak/data/import/lake-realm.json");
  env.JAVA_OPTS_APPEND = "-XX:TieredStopAtLevel=1";
  const keycloak = start(dir + "/keycloak/bin/kc.sh", "start-dev", "--import-realm", "--http-host=" + host, "--http-port=17480");
  while (!(await fetch(issuer).catch(() => {}))?.ok) await sleep(1000), assert(keycloak.exitCode === null, keycloak.output);
  return keycloak;
}

function prepareLake() {
  fs.writeFileSync(dir + "/ca.pem", admin("cluster", "ca"));
  for (const statement of ["CREATE TABLE t (country VARCHAR)", "INSERT INTO t VALUES ('DE'), ('FR')", "CREATE TABLE plain (n BIGINT)", "INSERT INTO plain VALUES (7)",
    "CREATE ROLE analyst", "GRANT SELECT ON t, plain TO analyst", "CREATE POLICY own ON t USING (country = user_attribute('country'))"]) admin("query", statement);
}

// signIn opens a page in a new browser profile, and fills in Keycloak's form.
async function signIn(browser, url, link) {
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(180000);
  await page.goto(url);
  if (link) await page.click(link);
  await page.fill("#username", "ana");
  await page.fill("#password", "test");
  await page.click("#kc-login");
  return page;
}

async function byDeviceCode(browser) {
  const login = start(bin, "login", "--ca", dir + "/ca.pem");
  const page = await signIn(browser, (await printed(login, /http\S+(?=\n)/))[0]);
  await page.click("[name=accept]");
  await printed(login, /logged in as ana/);
  assert.equal(tarn("query", query), "country\nDE");
  assert.throws(() => tarn("token", "list"), /needs the role admin/);
}

async function inConsole(browser) {
  const page = await signIn(browser, `http://${host}:17461/`, "#provider");
  await page.click("nav >> text=SQL");
  await page.fill("textarea", query);
  await page.click('button:text-is("Run")');
  assert.deepEqual(await page.locator("#result td").first().innerText(), "DE");
  assert.match(await page.innerText("header"), /ana/);
}

// openClients returns a check of clients that stay connected.
async function openClients() {
  env.PGPASSWORD = tarn("login", "token");
  const psql = start("psql", "-XAt", "-v", "ON_ERROR_STOP=1", `host=${host} port=17432 user=ana dbname=lake`), python = start(process.env.PYTHON, __dirname + "/client.py");
  const key = tarn("token", "key").split("\n").map((line) => line.split("=")[1]).join(":");
  return async () => {
    for (const client of [psql, python]) client.stdin.write(query + ";\n"), await printed(client, /^DE\n/m);
    assert.match(run("curl", ["-sS", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", key, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", `http://${host}:17463/`]), /ListAllMyBucketsResult/);
  };
}

async function outlastsLifetime(check) {
  await sleep(1500 * lifetime);
  await check();
}

async function mountRenews() {
  fs.mkdirSync(dir + "/mnt");
  await printed(start(bin, "mount", dir + "/mnt", "--cache-dir", dir + "/cache"), /is mounted/);
  await outlastsLifetime(() => assert.equal(run("sh", ["-c", `cat ${dir}/mnt/.csv/plain/*.csv`]), "n\n7"));
  tarn("umount", dir + "/mnt");
}

async function step(name, test) {
  const result = await test();
  console.log("ok", name);
  return result;
}

(async () => {
  prepareLake();
  const keycloak = await startKeycloak();
  const setLifetime = (time) => admin("login", "provider", "set", issuer, "--attribute", "country", "--lifetime", time);
  const browser = await chromium.launch({ executablePath: run("sh", ["-c", "command -v chromium"]) });
  setLifetime("1h");
  await step("the console, by redirect", () => inConsole(browser));
  setLifetime(lifetime + "s");
  await step("tarn login, by device code", () => byDeviceCode(browser));
  await browser.close();

  await step("the mount renews the login", mountRenews);
  const check = await openClients();
  await step("psql, Python and S3", check);
  await step("Python renews the login, and connections stay open", () => outlastsLifetime(check));

  setLifetime("1h");
  await sleep(500 * lifetime);
  process.kill(-keycloak.pid, "SIGKILL");
  await once(keycloak, "exit");
  await step("queries while Keycloak is down", () => (assert.equal(tarn("query", query), "country\nDE"), check()));
  tarn("logout");
  assert.throws(() => tarn("query", query, "--token", env.PGPASSWORD, "--ca", dir + "/ca.pem"), /revoked/);
  process.exit(0);
})().catch((error) => { console.error(error); process.exit(1); });
