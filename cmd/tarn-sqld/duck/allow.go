package duck

import (
	"cmp"
	_ "embed" // for allowedText
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// kind is a namespace of DuckDB's objects.
type kind string

const (
	function kind = "function" // also a macro or a table function
	view     kind = "view"
	setting  kind = "setting"
)

// object is a function, view or setting. Its name is in lower case.
type object struct {
	kind kind
	name string
}

// objectNamed folds only ASCII letters, as DuckDB does.
func objectNamed(k kind, name string) object {
	lower := []byte(name)
	for i, b := range lower {
		if 'A' <= b && b <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return object{k, string(lower)}
}

//go:embed allowed.txt
var allowedText string

// allowed returns the objects that statements may use on any connection: those in allowed.txt, and Tarn's own
// functions.
var allowed = sync.OnceValue(func() map[object]bool {
	all := map[object]bool{{function, "has_token"}: true}
	for op := range expr.PostgresAggregates {
		all[objectNamed(function, string(op))] = true
	}
	for _, name := range slices.Concat(expr.Rankings, pgmath.Functions) {
		all[objectNamed(function, name)] = true
	}
	for name := range scalarFunctions() {
		all[objectNamed(function, name)] = true
	}
	for _, macro := range syntax.Split(postgresMacros + h3Macros) {
		all[definedBy(macro.String())] = true
	}

	for line := range strings.Lines(allowedText) {
		k, names, _ := strings.Cut(line, " ")
		for name := range strings.FieldsSeq(names) {
			all[object{kind(k), name}] = true // comments have the kind #
		}
	}
	return all
})

// definedBy returns the view or macro that a CREATE statement defines.
func definedBy(definition string) object {
	name, isMacro := syntax.DefinedName(definition)
	if isMacro {
		return objectNamed(function, name)
	}
	return objectNamed(view, name)
}

// lazyBuiltins returns functions that list DuckDB's objects of each kind on first use, which takes up to 50 ms.
func (d *DB) lazyBuiltins() map[kind]func() map[string]bool {
	list := func(names string) func() map[string]bool {
		return sync.OnceValue(func() map[string]bool {
			all := map[string]bool{}
			for name := range strings.FieldsSeq((&Conn{conn: d.catalog}).text(
				"SELECT string_agg(lower(name), ' ') FROM (" + names + ") t(name)",
			)) {
				all[name] = true
			}
			return all
		})
	}
	return map[kind]func() map[string]bool{
		function: list("SELECT DISTINCT function_name FROM duckdb_functions()"),
		view:     list("SELECT view_name FROM duckdb_views()"),
		setting:  list("SELECT unnest(aliases || [name]) FROM duckdb_settings()"),
	}
}

// checkName rejects a qualified name that can refer to an object that is not allowed. If DuckDB has no such object, the
// name is a CTE or a mistake, and is left to the binder.
func (c *Conn) checkName(k kind, path []string) error {
	if len(path) == 0 {
		return ErrOnlyReads
	}
	o := objectNamed(k, path[len(path)-1])
	if len(path) == 1 && c.defined[o] {
		return nil
	}
	if allowed()[o] {
		c.readsCatalog = c.readsCatalog || describesTables(o)
		return nil
	}

	whole := strings.Join(path, ".")
	if k == view && strings.Contains(whole, "/") && strings.Contains(whole, ".") {
		return &Error{
			Kind:    "Permission",
			Message: fmt.Sprintf("%q is not a table, and statements cannot read files", whole),
		}
	}
	if builtins := c.db.builtins[k](); len(builtins) > 0 && !builtins[o.name] {
		return nil
	}
	if strings.HasPrefix(o.name, "read_") || strings.HasPrefix(o.name, "parquet_") || o.name == "glob" {
		return &Error{
			Kind:    "Permission",
			Message: fmt.Sprintf("the %s %s is disabled, because statements cannot read files", k, o.name),
		}
	}
	return unsupported("the %s %s is not supported", k, o.name)
}

// queryNodes are the allowed types of query nodes. A WITH clause could also have INSERT, UPDATE, DELETE, MERGE or COPY.
var queryNodes = []string{"SELECT_NODE", "SET_OPERATION_NODE", "CTE_NODE", "RECURSIVE_CTE_NODE"}

// checkNode rejects a node of a syntax tree that is not allowed. It does not look at the node's children.
func (c *Conn) checkNode(node map[string]any) error {
	nodeType, _ := node["type"].(string)
	path := pathOf(node)
	c.readsCatalog = c.readsCatalog || nodeType == "SHOW_REF" || namesSchema(stringsOf(node["column_names"]))
	switch {
	case strings.HasSuffix(nodeType, "_NODE") && !slices.Contains(queryNodes, nodeType):
		return ErrOnlyReads
	case node["function_name"] != nil:
		return c.checkCall(path, node["arguments"])
	case nodeType == "TABLE_FUNCTION":
		return c.checkTableArguments(node["function"])
	case nodeType == "BASE_TABLE":
		return c.checkName(view, path)
	case nodeType == "SHOW_REF" && node["table_name"] != nil: // SHOW name shows a table or a setting
		return cmp.Or(c.checkName(view, path), c.checkName(setting, path))
	}
	return nil
}

// checkCall rejects a function call that is not allowed. DuckDB's current_setting is allowed for some settings.
func (c *Conn) checkCall(path []string, arguments any) error {
	currentSetting := object{function, "current_setting"}
	if len(path) != 1 || objectNamed(function, path[0]) != currentSetting || c.defined[currentSetting] {
		return c.checkName(function, path)
	}

	name, ok := stringOf(member(first(arguments), "expression"))
	if !ok {
		return unsupported("current_setting requires a string literal")
	}
	return c.checkName(setting, []string{name})
}

// tableReaders are the allowed table functions whose first argument, source, names tables.
var tableReaders = []string{"query_table", "histogram", "histogram_values"}

// checkTableArguments rejects the call of a table function that reads a table that is not allowed.
func (c *Conn) checkTableArguments(call any) error {
	name, _ := member(call, "function_name").(string)
	name = objectNamed(function, name).name
	if name == "summary" && member(first(member(call, "arguments")), "expression", "type") != "SUBQUERY" {
		// DuckDB would return rows for ever
		return unsupported("summary requires a subquery; for a table, use SUMMARIZE")
	}
	if !slices.Contains(tableReaders, name) {
		return nil
	}
	for i, argument := range elements(member(call, "arguments")) {
		if name, _ := member(argument, "name").(string); i > 0 && !strings.EqualFold(name, "source") {
			continue
		}
		if err := c.checkTableNames(member(argument, "expression")); err != nil {
			return err
		}
	}
	return nil
}

// checkTableNames checks a name, a string with a name, or a list of these.
func (c *Conn) checkTableNames(e any) error {
	if isCall(e, "list_value") {
		var err error
		for _, element := range elements(member(e, "arguments")) {
			err = cmp.Or(err, c.checkTableNames(member(element, "expression")))
		}
		return err
	}

	name, ok := stringOf(e)
	if member(e, "type") == "COLUMN_REF" {
		name = strings.Join(stringsOf(member(e, "column_names")), ".")
	} else if !ok {
		return unsupported("a table cannot be named by an expression or a parameter; write its name")
	}

	name = strings.ReplaceAll(name, `"`, "")
	return c.checkName(view, strings.Split(strings.TrimRight(strings.Join(strings.Fields(name), ""), "."), "."))
}

// pathOf returns the parts of the qualified name in a node.
func pathOf(node any) []string { return stringsOf(member(node, "qualified_name", "path")) }

// isCall reports whether an expression calls a function by its unqualified name. A qualifier could be an argument:
// x.f() is f(x).
func isCall(e any, name string) bool {
	return member(e, "type") == "FUNCTION" && slices.Equal(pathOf(e), []string{name})
}

// stringOf returns the value of a string literal, or of literals that the operator || joins.
func stringOf(e any) (text string, ok bool) {
	operands := elements(member(e, "arguments"))
	if isCall(e, "||") && member(e, "is_operator") == true && len(operands) == 2 {
		left, leftOK := stringOf(member(operands[0], "expression"))
		right, rightOK := stringOf(member(operands[1], "expression"))
		return left + right, leftOK && rightOK
	}
	text, _ = member(e, "literal", "text").(string)
	return text, member(e, "literal", "kind") == "STRING"
}

func stringsOf(list any) (all []string) {
	for _, element := range elements(list) {
		text, _ := element.(string)
		all = append(all, text)
	}
	return all
}

// elements returns the elements of a JSON array, or nil for other values.
func elements(list any) []any {
	all, _ := list.([]any)
	return all
}

func first(list any) any {
	if all := elements(list); len(all) > 0 {
		return all[0]
	}
	return nil
}
