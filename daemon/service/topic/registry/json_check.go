package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

// jsonCheck proves that a reader's JSON Schema accepts all documents that a writer's schema accepts. It fails if it
// finds no proof. As in Confluent's registry, oneOf counts as anyOf.
type jsonCheck struct {
	open  map[[2]string]bool // pairs of paths that are being compared, which recursive schemas may assume
	work  int
	depth int
}

// Limits of a comparison, which may otherwise take exponential time.
const (
	maxJSONWork  = 2_000_000
	maxJSONDepth = 500
)

var errTooComplex = errors.New("the schemas are too complex to compare")

func (c *jsonCheck) accepts(r, w subschema) error {
	c.work += 1 + len(r.keywords()) + len(w.keywords()) + (len(r.path)+len(w.path))/64
	c.depth++
	defer func() { c.depth-- }()
	switch {
	case c.work > maxJSONWork || c.depth > maxJSONDepth:
		return errTooComplex
	case w.tree == false || r.tree == nil || r.tree == true:
		return nil
	case r.tree == false:
		return fmt.Errorf("%s is false, but the data may have a value there", r.path)
	case r.keywords()["$ref"] != nil:
		return c.readerRef(r, w)
	case w.keywords()["$ref"] != nil: // its other keywords only narrow it
		target, err := w.target()
		if err != nil {
			return err
		}
		return c.accepts(r, target)
	}

	for _, keyword := range []string{"anyOf", "oneOf"} {
		if w.keywords()[keyword] != nil &&
			(r.keywords()[keyword] != nil || c.acceptsTypes(r, w.with(keyword, nil)) != nil) {
			return c.writerUnion(r, w, keyword)
		}
	}
	return c.acceptsTypes(r, w)
}

func (c *jsonCheck) readerRef(r, w subschema) error {
	target, err := r.target()
	if err != nil {
		return err
	}
	return cmp.Or(c.accepts(target, w), c.accepts(r.with("$ref", nil), w))
}

// writerUnion requires that the reader accepts each branch, and the keywords beside the union.
func (c *jsonCheck) writerUnion(r, w subschema, keyword string) error {
	if r.keywords()[keyword] != nil && c.accepts(r.with(keyword, nil), w.with(keyword, nil)) == nil {
		r.tree = map[string]any{keyword: r.keywords()[keyword]}
	}
	for _, branch := range w.branches(keyword) {
		if err := c.accepts(r, branch); err != nil {
			return err
		}
	}
	return nil
}

// acceptsTypes compares each of the writer's types separately, because each may match another branch of the reader.
func (c *jsonCheck) acceptsTypes(r, w subschema) error {
	for _, t := range w.types() {
		one := w.with("type", t)
		err := c.acceptsBranches(r, one)
		if err == nil {
			err = c.acceptsType(r, one, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *jsonCheck) acceptsBranches(r, w subschema) error {
	for _, branch := range r.branches("allOf") {
		isImplied := func(part subschema) bool { return c.accepts(branch, part) == nil }
		if slices.ContainsFunc(w.branches("allOf"), isImplied) {
			continue
		}
		if err := c.accepts(branch, w); err != nil {
			return err
		}
	}
	for _, keyword := range []string{"anyOf", "oneOf"} {
		if r.keywords()[keyword] != nil &&
			!slices.ContainsFunc(r.branches(keyword), func(b subschema) bool { return c.accepts(b, w) == nil }) {
			return fmt.Errorf("%s: no branch of %s accepts all data of %s", r.path, keyword, w.path)
		}
	}
	return nil
}

// Keywords by the type to which they apply; "" means all types. A bound may become wider. An opaque keyword must not
// change.
var (
	jsonBounds = map[string][]string{
		"number": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"}, "string": {"minLength", "maxLength"},
		"array": {"minItems", "maxItems"}, "object": {"minProperties", "maxProperties"},
	}
	jsonOpaque = map[string][]string{
		"":       {"not", "if", "then", "else", "$dynamicRef", "$recursiveRef"},
		"number": {"multipleOf"},
		"string": {"pattern", "format"},
		"array":  {"uniqueItems", "contains", "minContains", "maxContains"},
		"object": {"propertyNames", "dependencies", "dependentRequired", "dependentSchemas"},
	}

	// These keywords change the meaning of other keywords, so that the whole subschema must not change.
	jsonEntangled = []string{
		"patternProperties", "unevaluatedProperties", "prefixItems", "additionalItems", "unevaluatedItems",
	}
)

// acceptsType compares the keywords for the writer's values of one type.
func (c *jsonCheck) acceptsType(r, w subschema, t string) error {
	class := strings.Replace(t, "integer", "number", 1)
	if !slices.Contains(r.types(), t) && !slices.Contains(r.types(), class) {
		return fmt.Errorf("%s does not accept the type %s", r.path, t)
	}
	err := cmp.Or(
		c.checkValues(r, w),
		checkBounds(r, w, class),
		c.checkOpaque(r, w, slices.Concat(jsonOpaque[""], jsonOpaque[class])),
	)
	if err != nil {
		return err
	}
	if (t != "object" && t != "array") ||
		(!r.hasAny("properties", "additionalProperties", "required", "items") && !r.hasAny(jsonEntangled...)) {
		return nil
	}
	_, isTuple := r.keywords()["items"].([]any)
	if isTuple || r.hasAny(jsonEntangled...) || w.hasAny(jsonEntangled...) {
		return c.checkSame(
			r, w, strings.Join(jsonEntangled, ", ")+" or a list of items", r.with("type", t).tree, w.tree,
		)
	}

	pair := [2]string{r.path, w.path + " " + t}
	if c.open[pair] {
		return nil
	}
	c.open[pair] = true
	defer delete(c.open, pair)
	if t == "array" {
		return c.accepts(r.child("items"), w.child("items"))
	}
	return c.acceptsObject(r, w)
}

func (s subschema) hasAny(keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(k string) bool { return s.keywords()[k] != nil })
}

// setOf returns the JSON texts of values.
func (c *jsonCheck) setOf(values []any) map[string]bool {
	set := map[string]bool{}
	for _, v := range values {
		text := textOfJSON(v)
		set[text] = true
		c.work += 1 + len(text)/64
	}
	return set
}

func (c *jsonCheck) checkValues(r, w subschema) error {
	allowed, isEnum := r.values()
	if !isEnum {
		return nil
	}
	written, ok := w.values()
	if !ok {
		return fmt.Errorf("%s has enum or const, but the data may have other values", r.path)
	}
	set := c.setOf(allowed)
	for value := range c.setOf(written) {
		if !set[value] {
			return fmt.Errorf("%s does not accept the value %.100s", r.path, value)
		}
	}
	return nil
}

func checkBounds(r, w subschema, class string) error {
	for _, keyword := range jsonBounds[class] {
		limit := r.keywords()[keyword]
		written := w.keywords()[keyword]
		if limit == nil || textOfJSON(limit) == textOfJSON(written) {
			continue
		}
		order, ok := compareNumbers(limit, written)
		if !ok || (order != 0 && (order > 0) == strings.Contains(strings.ToLower(keyword), "min")) {
			return fmt.Errorf("%s has %s %v, which the data may violate", r.path, keyword, limit)
		}
	}
	return nil
}

func compareNumbers(a, b any) (order int, ok bool) {
	var values [2]*big.Float
	for i, v := range []any{a, b} {
		text, _ := v.(json.Number)
		if len(text) > 100 {
			return 0, false
		}
		values[i], ok = new(big.Float).SetPrec(512).SetString(string(text))
		if !ok {
			return 0, false
		}
	}
	return values[0].Cmp(values[1]), true
}

func (c *jsonCheck) checkOpaque(r, w subschema, keywords []string) error {
	for _, keyword := range keywords {
		if r.keywords()[keyword] == nil {
			continue
		}
		if err := c.checkSame(r, w, keyword, r.keywords()[keyword], w.keywords()[keyword]); err != nil {
			return err
		}
	}
	return nil
}

var refKeyword = regexp.MustCompile(`"\$(ref|dynamicRef|recursiveRef)":`)

// checkSame requires equal parts of two subschemas. The parts must not have references, whose targets may differ.
func (c *jsonCheck) checkSame(r, w subschema, keyword string, read, written any) error {
	text := textOfJSON(read)
	other := textOfJSON(written)
	c.work += (len(text) + len(other)) / 16
	if text != other || refKeyword.MatchString(text) {
		return fmt.Errorf("%s differs from %s, and a change with %s cannot be checked; set the compatibility to NONE",
			r.path, w.path, keyword)
	}
	return nil
}

func (c *jsonCheck) acceptsObject(r, w subschema) error {
	required := c.setOf(listOf(w.keywords()["required"]))
	for name := range c.setOf(listOf(r.keywords()["required"])) {
		if !required[name] {
			return fmt.Errorf("%s requires the property %s, which the data may lack", r.path, name)
		}
	}

	names := slices.AppendSeq(
		slices.Collect(maps.Keys(r.child("properties").keywords())), maps.Keys(w.child("properties").keywords()),
	)
	slices.Sort(names)
	c.work += len(names)
	for _, name := range slices.Compact(names) {
		written := w.property(name)
		err := c.accepts(r.property(name), written)
		if err != nil && (written.tree == nil || written.tree == true) {
			err = fmt.Errorf("%w, because %s allows any additional property", err, w.path)
		}
		if err != nil {
			return err
		}
	}
	return c.accepts(r.child("additionalProperties"), w.child("additionalProperties"))
}
