package eval

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/jsonb"
	"github.com/tarnlake/tarn/internal/jsonscan"
)

// jsonField binds json_extract_string(x, path) and x ->> path. Any json_extract or -> in x becomes a part of the path.
func (b *Binder) jsonField(e *expr.Expr) (Node, error) {
	return b.jsonText(e, &jsonPath{format: jsonscan.Normal})
}

// jsonNumber binds CAST(x -> path AS t), for a signed integer or DOUBLE. It is the cast of a text, to which the path
// converts the values for which a cast from JSON has other rules.
func (b *Binder) jsonNumber(e *expr.Expr, t arrow.DataType) (Node, error) {
	isInteger := arrow.IsSignedInteger(t.ID())
	if !isInteger && t.ID() != arrow.FLOAT64 {
		return nil, unsupported(e, "cannot be cast to %s", TypeText(t))
	}
	asNumber := func(value string) string {
		switch {
		case value == "true":
			return "1"
		case value == "false":
			return "0"
		case isInteger && strings.ContainsAny(value, ".eE"):
			if v, err := strconv.ParseFloat(value, 64); err == nil {
				return strconv.FormatFloat(math.RoundToEven(v), 'f', 0, 64)
			}
		}
		return jsonscan.Normal(value)
	}
	text, err := b.jsonText(e, &jsonPath{format: asNumber, castTo: TypeText(t)})
	if err != nil {
		return nil, err
	}
	return b.fold(&CastNode{X: text, T: t, zone: b.zone(), isFromJSON: true})
}

// checkJSONNumbers rejects the spellings of numbers in JSON strings that DuckDB casts only from VARCHAR.
func checkJSONNumbers(x *Vec, t arrow.DataType, live Bits) error {
	for i, text := range x.Strs {
		number := strings.TrimLeft(text, " \t\n\v\f\r")
		hasLeadingZero := len(number) > 1 && number[0] == '0' && '0' <= number[1] && number[1] <= '9'
		isLax := hasLeadingZero || strings.HasPrefix(number, "+") || strings.Contains(number, "_")
		if t.ID() == arrow.FLOAT64 {
			isLax = isLax || number != strings.TrimSpace(number)
		} else {
			isLax = isLax || (strings.ContainsAny(number, ".eE") && !strings.ContainsAny(number, "xX"))
		}
		if isLax && isLive(x, i, live) {
			return castError(text, varchar, t)
		}
	}
	return nil
}

// jsonText binds a call with a path as text. It completes json, which has the format.
func (b *Binder) jsonText(e *expr.Expr, json *jsonPath) (Node, error) {
	var path []jsonscan.Step
	of := e
	for of == e || (of.Op == expr.Call && of.Name == "json_extract" && len(of.Args) == 2) {
		steps, err := b.jsonPathArgument(of)
		if err != nil {
			return nil, err
		}
		path = append(steps, path...)
		if len(path) > expr.MaxDepth {
			return nil, unsupported(e, "does not support so long a path")
		}
		of = of.Args[0]
	}

	json.Steps = path
	json.call = e
	json.state = fault.InvalidValue
	document := withoutJSONCasts(of)
	if document != of {
		json.state = fault.InvalidText
	}
	return b.path(document, json)
}

// jsonValid binds the test with which a view skips the malformed records of a raw topic.
func (b *Binder) jsonValid(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case IsNull(x) || x.Typ().ID() != arrow.STRING:
		return nil, unsupported(e, "needs a VARCHAR value")
	}

	var root jsonscan.Path
	return b.infallible(x, boolean, func(x, out *Vec) {
		out.Bools = Intersect(x.Valid, Fill(len(x.Strs), func(i int) bool {
			_, isValid := root.Find(x.Strs[i])
			return isValid
		}))
	})
}

// jsonPathArgument binds the second argument of a call, a constant array index, key or path.
func (b *Binder) jsonPathArgument(e *expr.Expr) ([]jsonscan.Step, error) {
	step, err := b.jsonStepArgument(e)
	if err != nil || step.Index != jsonscan.ByKey {
		return []jsonscan.Step{step}, err
	}
	path, ok := parseJSONPath(step.Key)
	if !ok {
		return nil, unsupported(e, "does not support this path")
	}
	return path, nil
}

// postgresJSONField binds PostgreSQL's x -> a -> b ->> c. It returns values as they are written, and the last of equal
// keys.
func (b *Binder) postgresJSONField(e *expr.Expr) (Node, error) {
	if e.Name != "pg_json_get_text" {
		return nil, unsupported(e, "is supported only before ->>")
	}

	var path []jsonscan.Step
	of := e
	for of == e || (of.Op == expr.Call && of.Name == "pg_json_get" && len(of.Args) == 2) {
		step, err := b.jsonStepArgument(of)
		if err != nil {
			return nil, err
		}
		path = append([]jsonscan.Step{step}, path...)
		of = of.Args[0]
	}

	json := &jsonPath{
		Path:   jsonscan.Path{Steps: path, LastKey: true},
		format: func(value string) string { return value },
		call:   e,
		state:  fault.InvalidText,
	}
	if of.Op != expr.Call || of.Name != "pg_jsonb" || len(of.Args) != 1 {
		return b.path(withoutJSONCasts(of), json)
	}
	document, err := b.postgresJSONB(of)
	if err != nil {
		return nil, err
	}
	return b.fold(json.node(document, 0))
}

// withoutJSONCasts returns the text of a document, which the scan for a path validates.
func withoutJSONCasts(document *expr.Expr) *expr.Expr {
	for document.Op == expr.Cast && document.Name == "JSON" {
		document = document.Args[0]
	}
	return document
}

// postgresJSONB binds convert_from(value, 'UTF8')::jsonb as normalized text, so that a view of a raw topic is
// incremental. Other casts to jsonb are left to tarn-sqld, where a slow document delays only its own user.
func (b *Binder) postgresJSONB(e *expr.Expr) (Node, error) {
	text := withoutJSONCasts(e.Args[0])
	if text.Op != expr.Call || text.Name != "pg_convert_from" {
		return nil, unsupported(e, "supports only the result of convert_from")
	}
	x, err := b.operand(text)
	if err != nil {
		return nil, err
	}

	const maxGrowth = 80 // of 1e400; a parsed document needs less
	apply := func(rows *Batch, x, out *Vec, live Bits) error {
		out.Strs = make([]string, len(x.Strs))
		growth := 0
		for i, document := range x.Strs {
			if !isLive(x, i, live) {
				continue
			}
			if err := rows.checkRoom(int64(growth + maxGrowth*len(document))); err != nil {
				return err
			}
			normal, err := jsonb.Normalize(document)
			if err != nil {
				return fault.Errorf(fault.InvalidArgument, "%s: %w", e, err).WithState(fault.InvalidText)
			}
			out.Strs[i] = normal
			growth += len(normal) - len(document)
		}
		return nil
	}
	return &funcNode{x: x, t: varchar, mayFail: true, applyIn: apply}, nil
}

// jsonStepArgument binds the second argument of a call, a constant string or array index.
func (b *Binder) jsonStepArgument(e *expr.Expr) (jsonscan.Step, error) {
	n, err := b.operand(e.Args[1])
	if err != nil {
		return jsonscan.Step{}, err
	}
	if key, ok := n.(*ConstNode); ok && !IsNull(n) && n.Typ().ID() == arrow.STRING {
		return jsonscan.Step{Key: key.V.Strs[0], Index: jsonscan.ByKey}, nil
	}
	index, err := intConstant(n, e, 1, bigint, 0, math.MaxInt32)
	return jsonscan.Step{Index: index}, err
}

var (
	jsonPathStep = regexp.MustCompile(`^(?:\.([^.\[\]"*\\\x00]+)|\."([^"*\\\x00]+)"|\[(\d{1,9})\])`)
	jsonPlainKey = regexp.MustCompile(`^[^$/"*\\\x00][^"*\\\x00]*$`)
)

// parseJSONPath parses a key, or a path such as $.items[0]."unit price". ok is false for wildcards, escapes and JSON
// pointers.
func parseJSONPath(text string) (path []jsonscan.Step, ok bool) {
	rest, ok := strings.CutPrefix(text, "$")
	if !ok {
		return []jsonscan.Step{{Key: text, Index: jsonscan.ByKey}}, jsonPlainKey.MatchString(text)
	}

	for rest != "" {
		m := jsonPathStep.FindStringSubmatch(rest)
		if m == nil || len(path) == expr.MaxDepth {
			return nil, false
		}
		step := jsonscan.Step{Key: m[1] + m[2], Index: jsonscan.ByKey}
		if m[3] != "" {
			step.Index, _ = strconv.Atoi(m[3]) // the pattern limits the digits
		}
		path = append(path, step)
		rest = rest[len(m[0]):]
	}
	return path, true
}

// jsonPath extracts a value from documents. It unquotes a string, and passes other values to format.
type jsonPath struct {
	jsonscan.Path
	format func(value string) string
	castTo string // the type for which format is meant; "": none

	call  *expr.Expr
	state fault.State // of the error for a malformed document
}

// addJSON continues a path in its JSON documents.
func (p *Path) addJSON(json *jsonPath) {
	p.Text = json.call.String()
	p.Type = varchar
	p.json = json
	for _, step := range json.Steps {
		if step.Index != jsonscan.ByKey {
			break
		}
		p.stored = append(p.stored, step.Key)
	}
}

// node returns the node that applies the path to x, except for its first done steps.
func (j *jsonPath) node(x Node, done int) Node {
	path := jsonscan.Path{Steps: j.Steps[done:], LastKey: j.LastKey}
	return &funcNode{x: x, t: varchar, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Strs = make([]string, len(x.Strs))
		out.Valid = NewBits(len(x.Strs))
		for i, text := range x.Strs {
			if !isLive(x, i, live) {
				continue
			}
			switch value, ok := path.Find(text); {
			case !ok:
				return fault.Errorf(fault.InvalidArgument, "%s: malformed JSON: %.80q", j.call, text).WithState(j.state)
			case value == "" || value == "null":
				continue
			case value[0] == '"':
				out.Strs[i] = jsonscan.Unquote(value)
			default:
				out.Strs[i] = j.format(value)
			}
			out.Valid.Set(i)
		}
		return nil
	}}
}
