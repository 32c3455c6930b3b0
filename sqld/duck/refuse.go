package duck

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Preparing a statement already has side effects in DuckDB: EXPORT DATABASE creates a directory, and read_csv opens the file.
// So user statements are first checked by their syntax tree alone.
//
// Turning off enable_external_access is not enough, because DuckDB can still read its own spill files, which hold other users'
// rows.

// fileFunctions are the functions of DuckDB that read files, or show which files there are.
var fileFunctions = []string{
	"glob", "parquet_bloom_probe", "parquet_file_metadata", "parquet_full_metadata", "parquet_kv_metadata", "parquet_metadata",
	"parquet_scan", "parquet_schema", "read_blob", "read_csv", "read_csv_auto", "read_duckdb", "read_json", "read_json_auto", "read_json_objects",
	"read_json_objects_auto", "read_ndjson", "read_ndjson_auto", "read_ndjson_objects", "read_parquet", "read_text", "sniff_csv", "sql_auto_complete",
	"read_single_csv_file", "read_single_json_file", "read_single_parquet_file",
}

// systemFunctions are forbidden table functions: they change DuckDB for all connections, expose other users' activity (the
// query log), take a memory address, or execute a string that could conceal other forbidden functions.
var systemFunctions = []string{
	"enable_logging", "disable_logging", "truncate_duckdb_logs", "duckdb_logs", "duckdb_logs_parsed", "duckdb_log_contexts",
	"enable_profiling", "disable_profiling", "checkpoint", "force_checkpoint",
	"query", "json_execute_serialized_sql", "arrow_scan", "arrow_scan_dumb",
	"duckdb_settings", "duckdb_temporary_files", "duckdb_external_file_cache", "duckdb_secrets", "which_secret", "duckdb_extensions",
	"duckdb_extension_repositories", "duckdb_external_resources", "create_external_resource", "destroy_external_resource",
	"register_external_resource", "register_external_resource_type", "deregister_external_resource", "dbgen", "dsdgen",
}

// scalarFunctions are the scalar DuckDB functions that statements may not call.
var scalarFunctions = []string{"json_serialize_plan", "write_log"}

// hideFunctions disables the forbidden table functions by shadowing them with macros that fail, because built-in functions
// cannot be dropped. This also covers a file named as a table, as in FROM 'orders.csv'.
func (d *DB) hideFunctions() error {
	for _, name := range slices.Concat(fileFunctions, systemFunctions) {
		text := fmt.Sprintf("CREATE MACRO %s(a := NULL, b := NULL) AS TABLE SELECT error(%s)", quoteName(name), quoteText(refused(name).Message))
		if err := run(d.convert, text); err != nil {
			return fmt.Errorf("cannot disable the DuckDB function %s: %w", name, err)
		}
	}
	return nil
}

// refused returns the error for a forbidden DuckDB function, or nil if statements may call it.
func refused(function string) *Error {
	switch {
	case slices.Contains(fileFunctions, function):
		return &Error{Kind: "Permission", Message: fmt.Sprintf("the function %s is disabled, because statements cannot read files", function)}
	case slices.Contains(systemFunctions, function) || slices.Contains(scalarFunctions, function):
		return &Error{Kind: "Not implemented", Message: fmt.Sprintf("the function %s is not supported", function)}
	}
	return nil
}

// ErrOnlyReads is the error for statements that are not queries.
var ErrOnlyReads = &Error{Kind: "Not implemented", Message: "only read-only statements are supported"}

// check rejects a statement that may do more than read tables. text has no comments. A statement with a syntax error
// passes, because DuckDB has a better message for it.
func (c *Conn) check(text string) error {
	if text == c.checked {
		return nil
	}
	err := c.checkParsed(text)
	if err == nil {
		c.checked = text
	}
	return err
}

func (c *Conn) checkParsed(text string) error {
	s := syntax.First(text)
	prefix, err := s.Explain()
	if err != nil {
		return &Error{Kind: "Not implemented", Message: err.Error()}
	}
	explained := text
	if prefix.End > 0 {
		explained = text[s.Tokens[prefix.End-1].End():]
	}

	tree := c.tree(explained)
	if isTree(tree) {
		return checkTree(tree)
	}

	var problem struct {
		Kind string `json:"error_type"`
	}
	err = json.Unmarshal([]byte(tree), &problem)
	switch n := len(syntax.Split(text)); {
	case err == nil && problem.Kind == "parser" && (explained == text || !c.db.Parses(text)):
		return nil
	case n > 1:
		return &Error{Kind: "Not implemented", Message: fmt.Sprintf("found %d statements; send them one by one", n)}
	case explained == text && slices.ContainsFunc(s.Tokens, isPivot):
		return checkPivot(text)
	}
	return ErrOnlyReads
}

func isTree(text string) bool { return strings.HasPrefix(text, `{"error":false`) }

// checkTree rejects forbidden statements and functions in a JSON syntax tree.
func checkTree(tree string) error {
	if strings.Contains(tree, `_QUERY_NODE","modifiers":`) { // INSERT, UPDATE, DELETE, MERGE or COPY in a WITH clause
		return ErrOnlyReads
	}
	for _, call := range strings.Split(tree, `"function_name":"`)[1:] { // string constants cannot match, because their quotes are escaped
		name, _, _ := strings.Cut(call, `"`)
		name = strings.ToLower(name)
		if err := refused(name); err != nil {
			return err
		}
		if name == "current_setting" && !settingsShown(tree) {
			return &Error{Kind: "Not implemented", Message: "current_setting requires a string literal, and does not expose directory settings"}
		}
	}
	return nil
}

// settingsShown reports whether all calls of current_setting in a syntax tree name a public setting.
func settingsShown(tree string) bool {
	var root any
	shown := json.Unmarshal([]byte(tree), &root) == nil
	eachObject(root, func(node map[string]any) {
		name, _ := node["function_name"].(string)
		shown = shown && (!strings.EqualFold(name, "current_setting") || isShown(node["arguments"]))
	})
	return shown
}

// isShown reports whether the argument of current_setting is a string literal that does not name a directory setting.
func isShown(arguments any) bool {
	list, _ := arguments.([]any)
	if len(list) == 0 {
		return true // DuckDB reports the error
	}
	argument, _ := list[0].(map[string]any)
	constant, _ := argument["expression"].(map[string]any)
	literal, _ := constant["literal"].(map[string]any)
	name, isText := literal["text"].(string)
	isText = isText && literal["kind"] == "STRING"
	return isText && !strings.Contains(strings.ToLower(name), "director")
}

// withoutComments strips the comments of a statement, because DuckDB's parser can take minutes on them.
func withoutComments(text string) (string, error) {
	plain, err := syntax.WithoutComments(text)
	if err != nil {
		return "", &Error{Kind: "Invalid Input", Message: err.Error()} // not "Parser", or the node's own syntax error would replace the message
	}
	return plain, nil
}

// Parses reports whether text is syntactically valid for DuckDB, regardless of the tables and functions that it names.
func (d *DB) Parses(text string) bool {
	c, err := d.Connect()
	if err != nil {
		return true // unknown
	}
	defer c.Close()

	text, err = withoutComments(text)
	if err != nil {
		return false
	}
	var problem struct {
		Kind string `json:"error_type"`
	}
	return json.Unmarshal([]byte(c.tree(text)), &problem) != nil || problem.Kind != "parser"
}

// extract divides a text into statements, without running or planning any.
func (c *Conn) extract(text string, parsed *duckdb.ExtractedStatements) (int, error) {
	if err := c.check(text); err != nil {
		return 0, err
	}
	n := duckdb.ExtractStatements(c.conn, text, parsed)
	if n == 0 {
		return 0, c.failure(orElse(duckdb.ExtractStatementsError(*parsed), "Parser Error: the statement is empty"))
	}
	return int(n), nil
}
