-- Functions of H3 cell indexes, as in daemon/query/eval/func_h3.go.

CREATE MACRO _h3_cell(_value) AS CASE WHEN _value::BIGINT >> 56 = 8 THEN _value::BIGINT END;

CREATE MACRO h3_get_resolution(cell) AS ((_h3_cell(cell) >> 52) & 15)::INTEGER;

CREATE MACRO h3_cell_to_parent(cell, resolution) AS CASE
  WHEN resolution NOT BETWEEN 0 AND 15 THEN error('h3_cell_to_parent: resolution ' || resolution || ' is not between 0 and 15')
  WHEN h3_get_resolution(cell) >= resolution THEN
    (cell::BIGINT & ~(15::BIGINT << 52)) | (resolution::BIGINT << 52) | ((1::BIGINT << (45 - 3 * resolution::BIGINT)) - 1) END;

CREATE MACRO h3_h3_to_string(cell) AS lower(to_hex(_h3_cell(cell)));

CREATE MACRO h3_string_to_h3(text) AS CASE WHEN regexp_full_match(text, '8[0-9a-fA-F]{14}') THEN ('0x' || text)::BIGINT END;
