// Reads tables with the reader that the argument names. The jobs come as JSON on standard input: see readJob in
// files_readers_test.go. cellTable in files_cells_test.go describes the texts of values.
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const require = createRequire(process.env.TARN_READERS + '/');

function readWasm(job) {
  const { readParquet } = require('parquet-wasm/node');
  job.files.forEach((file, i) => writeFileSync(`${job.out}.${i}.arrows`, readParquet(readFileSync(file)).intoIPCStream()));
}

// The default parsers make a Date, which has only milliseconds.
const parsers = {
  timestampFromMilliseconds: (n) => n * 1000000n,
  timestampFromMicroseconds: (n) => n * 1000n,
  timestampFromNanoseconds: (n) => n,
  dateFromDays: (n) => n,
};

async function readHyparquet(job) {
  const hyparquet = await import(`${process.env.TARN_READERS}/node_modules/hyparquet/src/node.js`);
  const table = { Names: [], Columns: {} };
  for (const path of job.files) {
    const file = await hyparquet.asyncBufferFromFile(path);
    const metadata = await hyparquet.parquetMetadataAsync(file);
    metadata.schema.forEach(keepUnscaled);
    const rows = await hyparquet.parquetReadObjects({ file, metadata, parsers, utf8: false });
    const columns = hyparquet.parquetSchema(metadata).children;
    table.Names = columns.map((column) => column.element.name);
    for (const column of columns) {
      const name = column.element.name;
      table.Columns[name] = (table.Columns[name] ?? []).concat(rows.map((row) => cell(column, row[name])));
    }
  }
  writeFileSync(job.out + '.json', JSON.stringify(table));
}

// hyparquet rounds decimals to floats and has no parser for them. Without the annotation it returns all digits.
function keepUnscaled(element) {
  if (element.converted_type === 'DECIMAL') {
    element.decimal = true;
    delete element.converted_type;
    delete element.logical_type;
  }
}

function cell({ element, children }, value) {
  if (value === null || value === undefined) return 'null';
  if (element.converted_type === 'LIST') return `[${value.map((item) => cell(children[0].children[0], item))}]`;
  if (element.converted_type === 'MAP') {
    const [keys, items] = children[0].children;
    return `<${Object.entries(value).map(([key, item]) => `${cell(keys, key)}=${cell(items, item)}`).sort()}>`;
  }
  if (children.length > 0) return `{${children.map((field) => `${field.element.name}:${cell(field, value[field.element.name])}`)}}`;
  return scalarCell(element, value);
}

const nanos = { MILLIS: 1000000n, MICROS: 1000n, NANOS: 1n };

function scalarCell(element, value) {
  const logical = element.logical_type ?? {};
  if (element.decimal) return decimalCell(value, element.scale ?? 0);
  if (logical.type === 'DATE') return `d${value}`;
  if (logical.type === 'TIMESTAMP') return `t${value}${logical.isAdjustedToUTC ? 'z' : ''}`;
  if (logical.type === 'TIME') return `c${BigInt(value) * nanos[logical.unit]}`;
  if (logical.type === 'UUID') return `x${value.replaceAll('-', '')}`;
  if (logical.type === 'FLOAT16' || element.type === 'FLOAT' || element.type === 'DOUBLE') return bitsCell(value);
  if (element.type.endsWith('BYTE_ARRAY')) return `x${Buffer.from(value).toString('hex')}`;
  return String(value);
}

function bitsCell(value) {
  return Number.isNaN(value) ? 'NaN' : `f${new BigUint64Array(Float64Array.of(value).buffer)[0].toString(16)}`;
}

function decimalCell(value, scale) {
  const n = value instanceof Uint8Array ? BigInt.asIntN(8 * value.length, BigInt(`0x${Buffer.from(value).toString('hex')}`)) : BigInt(value);
  const digits = String(n < 0 ? -n : n).padStart(scale + 1, '0');
  const point = digits.length - scale;
  return `${n < 0 ? '-' : ''}${digits.slice(0, point)}.${digits.slice(point)}`.replace(/\.?0*$/, '');
}

const read = { hyparquet: readHyparquet, 'parquet-wasm': readWasm }[process.argv[2]];
for (const job of JSON.parse(readFileSync(0, 'utf8'))) {
  try {
    await read(job);
  } catch (error) {
    writeFileSync(job.out + '.error', String(error));
  }
}
