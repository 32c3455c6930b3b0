// Runs the steps of drivers_test.go with node-postgres: TZ=Europe/Berlin node every_type.js ADDRESS

const assert = require("node:assert/strict");
const { Client, types } = require("pg");

const interval = types.getTypeParser(types.builtins.INTERVAL);
const columns = {
  bo: [true, false, false],
  i1: [1, -128, 127],
  i2: [2, -32768, 32767],
  i4: [4, -2147483648, 2147483647],
  i8: ["9007199254740993", "-9223372036854775808", "9223372036854775807"],
  u8: ["8", "0", "18446744073709551615"],
  f4: [1.5, -Infinity, 0.1],
  f8: [0.1, Number.MIN_VALUE, NaN],
  n: ["19.9900000000", "-0.0000000001", "9".repeat(28) + "." + "9".repeat(10)],
  s: ["it's \\ $1 é", "", "2024-07-01T00:30:00+02:00"],
  b: [Buffer.from([0, 0xff, 0x10, 0x5c]), Buffer.alloc(0), Buffer.from("\\x41")],
  d: [new Date(2024, 1, 29), new Date(1900, 0, 1), Infinity],
  t: ["07:08:09.5", "00:00:00", "23:59:59.999999"],
  ts: [new Date(2024, 6, 1, 0, 30, 0, 123), -Infinity, new Date(9999, 11, 31)],
  tz: [new Date(1719786600123), new Date(-1), Infinity],
  iv: [interval("2 days 03:04:05.5"), interval("-1 years -2 mons"), interval("100:00:00")],
  u: ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"],
  j: [{ a: [1, "x"] }, {}, { é: null }],
  li: [["1", null], [], ["9223372036854775807"]],
  ls: [['a,"b"', "NULL"], [], ["", "\\"]],
};
const names = Object.keys(columns);
const rows = [0, 1, 2, 3].map((i) => names.map((name) => columns[name][i] ?? null));
const pairs = names.map((name, i) => `${name} = $${i + 2}`);

async function main() {
  const client = new Client(process.argv[2]);
  await client.connect();
  const want = async (id, text, values) => assert.deepEqual((await client.query(text, values)).rows, [{ id }], text);

  for (const [i, row] of rows.entries()) {
    await want(i + 1, `INSERT INTO node VALUES ($1, ${names.map((_, k) => `$${k + 2}`)}) RETURNING id`, [i + 1, ...row]);
    const got = await client.query({ text: `SELECT ${names} FROM node WHERE id = $1`, values: [i + 1], rowMode: "array" });
    assert.deepEqual(got.rows, [row]);
  }
  for (const name of names) {
    await want(1, `SELECT id FROM node WHERE ${name} = $1`, [columns[name][0]]);
  }

  // SELECT has found row 1 by these values. DELETE finds it too, in the node's engine and in DuckDB.
  for (const name of ["d", "ts", "tz"]) {
    for (const condition of ["", "AND trim(s) <> ''"]) {
      await client.query("BEGIN");
      await want(1, `DELETE FROM node WHERE ${name} = $1 ${condition} RETURNING id`, [columns[name][0]]);
      await client.query("ROLLBACK");
    }
  }

  await want(4, `UPDATE node SET ${pairs} WHERE id = $1 RETURNING id`, [4, ...rows[0]]);
  await want(1, `UPDATE node SET ${pairs} WHERE id = $1 RETURNING id`, [1, ...rows[3]]);
  for (const id of [2, 3]) {
    await want(id, `DELETE FROM node WHERE id = $1 AND ${pairs.join(" AND ")} RETURNING id`, [id, ...rows[id - 1]]);
  }
  await want(1, "DELETE FROM node WHERE id = ANY($1) AND bo IS NULL RETURNING id", [[1, 9]]);
  await client.end();
}

main();
