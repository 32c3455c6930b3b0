// Sends the requests in argument 2 from a page at the URL in argument 1, and prints the responses that it sees.
const { chromium } = require("playwright-core");

async function send({ url, fields, ...options }) {
  if (fields) {
    const form = new FormData();
    for (const [name, value] of Object.entries(fields)) form.append(name, value);
    form.append("file", new File([options.body], "cat.txt"));
    options.body = form;
  }
  const response = await fetch(url, options).catch(() => null);
  return response && { status: response.status, etag: response.headers.get("ETag"), text: await response.text() };
}

(async () => {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
  const page = await browser.newPage();
  await page.goto(process.argv[2]);
  const results = [];
  for (const request of JSON.parse(process.argv[3])) results.push(await page.evaluate(send, request));
  await browser.close();
  console.log(JSON.stringify(results));
})();
