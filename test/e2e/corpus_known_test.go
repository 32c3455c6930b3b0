package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// corpusKnown are the files that Tarn reads in another way than DuckDB, by
// reason.
var corpusKnown = []struct {
	reason  string
	refused string // files that Tarn refuses
	other   string // files of which Tarn reads other names, rows or values
}{
	{
		reason: "A float is printed with 17 digits, and the same float is read back with the 16 that suffice.",
		other:  "csv/decimal.csv",
	},
	{
		reason: "The rows have different widths. DuckDB then takes each line as one column; " +
			"Tarn finds the columns, or names the line that does not fit.",
		refused: `
			csv/auto/mock_duckdb_test_data.csv
			csv/comments/14648.csv
			csv/comments/mixed_options.csv
			csv/comments/only_midline.csv
			csv/comments/simple_comma.csv
			csv/error.csv
			csv/error/mid_null.csv
			csv/extra_delimiters.csv
			csv/nullpadding_commas.csv
			csv/rejects/incorrect_columns/many_columns.csv
			csv/rejects/multiple_errors/cast_and_less_col.csv
			csv/rejects/multiple_errors/unquoted_less.csv
			csv/rejects/unquoted/unquoted_new_line.csv
			csv/test/error_too_little.csv
			csv/unescaped_quotes/unescaped_quote_new_line.csv
			csv/unescaped_quotes/unescaped_quote_new_line_rn.csv
			csv/unquoted_escape/human_eval.csv
		`,
		other: `
			csv/evil_nullpadding_2.csv
			csv/locations_header_trailing_comma.csv
			csv/nullpadding_header.csv
			csv/rabo-anon.csv.gz
			csv/unquoted_escape/basic.tsv
			csv/unquoted_escape/human_eval.tsv
			csv/unquoted_escape/mixed.csv
		`,
	},
	{
		reason: "The first row is data like the rows below it. DuckDB takes it for names.",
		other: `
			csv/17738.csv
			csv/17738_rn.csv
			csv/error/date.csv
			csv/error/mismatch/big_bad.csv
			csv/error/mismatch/big_bad2.csv
			csv/error/time.csv
			csv/error/timestamp.csv
			csv/small_bad.csv
			csv/test/force_not_null.csv
			csv/test/force_quote.csv
			csv/test/many_empty_lines.csv
			csv/test/windows_newline_empty.csv
			csv/thousands_separator/simple_quoted.csv
			csv/thousands_separator/thousands_broken.csv
			csv/unescaped_quotes/unescaped_quote.csv
			csv/unquoted_escape/plain.csv
			csv/validator/single_column.csv
		`,
	},
	{
		reason: "Dates and numbers are read in spellings that the comparison takes for text, such as 31-OCT-2023.",
		other: `
			csv/15473_date_timestamp.csv
			csv/17705.csv
			csv/auto/time_date_timestamp_dd-mm-yyyy.csv
			csv/bad_date_timestamp_mix.csv
			csv/dateformat/working.csv
			csv/dates_special_format.csv
			csv/decimal_separators/decimal_separators.csv
			csv/hive-partitioning/hive_types/himym.csv
			csv/leading_zeros2.csv
			csv/mixed_decimal.csv
			csv/real/ncvoter.csv
			csv/sales_snippet.csv
			csv/special_date.csv
			csv/test_apple_financial.csv.gz
			csv/zstd/ncvoter.csv.zst
		`,
	},
	{
		reason: "A row of only empty fields is skipped, with a warning.",
		other:  "csv/null_comparison.csv",
	},
	{
		reason:  "Its second byte is zero, as in UTF-16 without a byte order mark.",
		refused: "csv/null_terminator.csv",
	},
	{
		reason: "The lines are JSON objects, despite the file's name. DuckDB takes the first for the name of a column.",
		other: `
			csv/test/5438.csv
		`,
	},
	{
		reason: "DuckDB passes over rows of the table as if they were a preamble.",
		refused: `
			csv/bug_10283.csv
			csv/issue5077.csv
			csv/issue5077_aligned.csv
		`,
		other: `
			csv/all_quotes.csv
			csv/bug_7578.csv
			csv/csv_quoted_newline_odd.csv
		`,
	},
	{
		reason: "Quotes inside quotes are not escaped. DuckDB then takes all quotes as text; " +
			"Tarn takes off the outer ones, or names the row.",
		refused: `
			csv/multidelimiter/incomplete_multibyte_delimiter.csv
			csv/multidelimiter/unquote_without_delimiter.csv
			csv/rejects/multiple_errors/unquoted_cast.csv
			csv/rejects/multiple_errors/unquoted_maxline.csv
			csv/rejects/unquoted/basic.csv
			csv/rejects/unquoted/unquoted_last_value.csv
		`,
		other: `
			csv/multidelimiter/aa_delim_quoted_2.csv
			csv/pollock/file_quotation_char_0x27.csv
			csv/segfault.csv
			csv/unescaped_quotes/end_quote.csv
			csv/unescaped_quotes/end_quote_3.csv
			csv/unescaped_quotes/end_quote_mixed.csv
			csv/unescaped_quotes/stops.csv
		`,
	},
	{
		reason: "Only whole lines are comments, because many texts have a # in them.",
		refused: `
			csv/comments/empty_space.csv
			csv/comments/mid_line_header.csv
			csv/comments/mid_line_null.csv
			csv/comments/mid_line_quote.csv
			csv/comments/midline_empty_space.csv
			csv/comments/simple_mid_line.csv
		`,
	},
	{
		reason: "All cells are texts. Tarn takes the first row as names, and says so.",
		other: `
			csv/multidelimiter/many_bytes.csv
			csv/multidelimiter/trailing_delimiter.csv
		`,
	},
	{
		reason: "Names that differ at most in case get a number.",
		other: `
			json/15601/bunch_of_key_collisions.json
		`,
	},
}

// knownFiles returns whether Tarn refuses a file, or reads it in another way,
// by the path of the file below root.
func knownFiles(t *testing.T, root string) map[string]string {
	t.Helper()
	known := map[string]string{}
	add := func(files, how string) {
		for _, name := range strings.Fields(files) {
			if known[name] != "" {
				t.Errorf("%s is listed twice", name)
			}
			if _, err := os.Stat(filepath.Join(root, name)); err != nil {
				t.Errorf("corpusKnown lists a file that the corpus lacks: %v", err)
			}
			known[name] = how
		}
	}
	for _, k := range corpusKnown {
		add(k.refused, "refused")
		add(k.other, "other")
	}
	return known
}
