package eval

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// jsonField binds json_extract_string(x, path) and x ->> path.
func (b *Binder) jsonField(e *expr.Expr) (Node, error) {
	step, err := b.jsonStepArgument(e)
	if err != nil {
		return nil, err
	}

	path := []jsonStep{step}
	if step.index == byKey {
		var ok bool
		path, ok = parseJSONPath(step.key)
		if !ok {
			return nil, unsupported(e, "does not support this path")
		}
	}
	return b.jsonText(e, e.Args[0], jsonPath{steps: path}, normalJSON)
}

// postgresJSONField binds PostgreSQL's x -> a -> b ->> c. It returns values as they are written, and the last of equal
// keys.
func (b *Binder) postgresJSONField(e *expr.Expr) (Node, error) {
	if e.Name == "pg_json_get" {
		return nil, unsupported(e, "supports -> only before ->>")
	}

	var path []jsonStep
	of := e
	for of == e || (of.Op == expr.Call && of.Name == "pg_json_get" && len(of.Args) == 2) {
		step, err := b.jsonStepArgument(of)
		if err != nil {
			return nil, err
		}
		path = append([]jsonStep{step}, path...)
		of = of.Args[0]
	}

	document := &expr.Expr{Op: expr.Cast, Name: "JSON", Args: []*expr.Expr{of}}
	return b.jsonText(e, document, jsonPath{steps: path, lastKey: true}, func(value string) string { return value })
}

// jsonStepArgument binds the second argument of a call, a constant string or array index.
func (b *Binder) jsonStepArgument(e *expr.Expr) (jsonStep, error) {
	n, err := b.operand(e.Args[1])
	if err != nil {
		return jsonStep{}, err
	}
	if key, ok := n.(*ConstNode); ok && !IsNull(n) && n.Typ().ID() == arrow.STRING {
		return jsonStep{key.V.Strs[0], byKey}, nil
	}
	index, err := intConstant(n, e, 1, bigint, 0, math.MaxInt32)
	return jsonStep{index: index}, err
}

var (
	jsonPathStep = regexp.MustCompile(`^(?:\.([^.\[\]"*\\\x00]+)|\."([^"*\\\x00]+)"|\[(\d{1,9})\])`)
	jsonPlainKey = regexp.MustCompile(`^[^$/"*\\\x00][^"*\\\x00]*$`)
)

// parseJSONPath parses a key, or a path such as $.items[0]."unit price". ok is false for wildcards, escapes and JSON
// pointers.
func parseJSONPath(text string) (path []jsonStep, ok bool) {
	rest, ok := strings.CutPrefix(text, "$")
	if !ok {
		return []jsonStep{{text, byKey}}, jsonPlainKey.MatchString(text)
	}

	for rest != "" {
		m := jsonPathStep.FindStringSubmatch(rest)
		if m == nil || len(path) == expr.MaxDepth {
			return nil, false
		}
		step := jsonStep{m[1] + m[2], byKey}
		if m[3] != "" {
			step.index, _ = strconv.Atoi(m[3]) // the pattern limits the digits
		}
		path = append(path, step)
		rest = rest[len(m[0]):]
	}
	return path, true
}

// jsonText returns the node that extracts a value from documents. It unquotes a string, and passes other values to
// format.
func (b *Binder) jsonText(e, document *expr.Expr, path jsonPath, format func(string) string) (Node, error) {
	state := fault.InvalidValue
	for document.Op == expr.Cast && document.Name == "JSON" { // the scan validates the text
		document = document.Args[0]
		state = fault.InvalidText
	}
	x, err := b.operand(document)
	if err != nil {
		return nil, err
	}
	if IsNull(x) || (x.Typ().ID() != arrow.STRING && !schema.IsJSON(x.Typ())) {
		return nil, unsupported(e, "needs a VARCHAR or JSON value")
	}

	return b.fold(&funcNode{x: x, t: varchar, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Strs = make([]string, len(x.Strs))
		out.Valid = NewBits(len(x.Strs))
		for i, text := range x.Strs {
			if !isLive(x, i, live) {
				continue
			}
			switch value, ok := path.find(text); {
			case !ok:
				return fault.Errorf(fault.InvalidArgument, "%s: malformed JSON: %.80q", e, text).WithState(state)
			case value == "" || value == "null":
				continue
			case value[0] == '"':
				out.Strs[i] = unquoteJSON(value)
			default:
				out.Strs[i] = format(value)
			}
			out.Valid.Set(i)
		}
		return nil
	}})
}
