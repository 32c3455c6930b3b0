package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/daemon/service/topic/decode"
)

// jsonSchema is a JSON Schema with the documents that it refers to.
type jsonSchema struct {
	documents map[string]any // by the name of the reference; "" is the schema itself
}

func parseJSONSchema(s *decode.Schema) (parsed, error) {
	out := &jsonSchema{map[string]any{}}
	for _, r := range append(s.Imports(), decode.Reference{Schema: s}) {
		tree, err := parseJSON(r.Schema.Text)
		if err != nil {
			return nil, err
		}
		out.documents[r.Name] = tree
	}
	return out, checkJSONSchema(out.documents[""])
}

var jsonTypes = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

// checkJSONSchema validates the keywords type, properties and items.
func checkJSONSchema(tree any) error {
	keywords, isObject := tree.(map[string]any)
	if _, isBool := tree.(bool); !isObject && !isBool {
		return errors.New("a JSON Schema must be an object or a boolean")
	}
	for _, t := range listOf(keywords["type"]) {
		if name, _ := t.(string); !slices.Contains(jsonTypes, name) {
			return fmt.Errorf("type %v is unknown", t)
		}
	}
	properties, _ := keywords["properties"].(map[string]any)
	for _, child := range slices.AppendSeq(slices.Clone(listOf(keywords["items"])), maps.Values(properties)) {
		if err := checkJSONSchema(child); err != nil {
			return err
		}
	}
	return nil
}

// listOf returns the elements of an array, or a list with a single value. Null is empty.
func listOf(v any) []any {
	if list, ok := v.([]any); ok || v == nil {
		return list
	}
	return []any{v}
}

func (s *jsonSchema) normalized() ([]byte, error) { return json.Marshal(s.documents[""]) }

func (s *jsonSchema) reads(writer parsed) error {
	w := writer.(*jsonSchema)
	if textOfJSON(s.documents) == textOfJSON(w.documents) {
		return nil
	}
	return (&jsonCheck{open: map[[2]string]bool{}}).accepts(s.root(""), w.root(""))
}

func textOfJSON(tree any) string {
	text, _ := json.Marshal(tree) // it has only types of JSON
	return string(text)
}

// subschema is a part of a JSON Schema.
type subschema struct {
	schema   *jsonSchema
	document string
	path     string // identifies it within schema
	tree     any    // nil or true: accepts everything
}

func (s *jsonSchema) root(document string) subschema {
	return subschema{s, document, document + "#", s.documents[document]}
}

func (s subschema) keywords() map[string]any {
	keywords, _ := s.tree.(map[string]any)
	return keywords
}

// child returns the member of an object or the element of an array. It accepts everything if it is missing.
func (s subschema) child(name string) subschema {
	child := subschema{s.schema, s.document, s.path + "/" + name, s.keywords()[name]}
	list, _ := s.tree.([]any)
	if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(list) {
		child.tree = list[i]
	}
	return child
}

// branches returns the subschemas in a keyword such as anyOf.
func (s subschema) branches(keyword string) (all []subschema) {
	list, _ := s.keywords()[keyword].([]any)
	for i := range list {
		all = append(all, s.child(keyword).child(strconv.Itoa(i)))
	}
	return all
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// target returns the subschema that $ref names.
func (s subschema) target() (subschema, error) {
	ref, _ := s.keywords()["$ref"].(string)
	document, pointer, _ := strings.Cut(ref, "#")
	if document == "" {
		document = s.document
	}
	pointer, err := url.PathUnescape(pointer)
	target := s.schema.root(document)
	for _, name := range strings.Split(pointer, "/")[1:] {
		target = target.child(pointerEscapes.Replace(name))
	}
	if err != nil || target.tree == nil || (pointer != "" && pointer[0] != '/') {
		return target, fmt.Errorf("%s: $ref %q cannot be resolved", s.path, ref)
	}
	return target, nil
}

// with returns the subschema with another value for a keyword, or without the keyword if value is nil.
func (s subschema) with(keyword string, value any) subschema {
	keywords := map[string]any{}
	maps.Copy(keywords, s.keywords())
	keywords[keyword] = value
	if value == nil {
		delete(keywords, keyword)
	}
	s.tree = keywords
	return s
}

// property returns the subschema for a member of an object.
func (s subschema) property(name string) subschema {
	if p := s.child("properties").child(name); p.tree != nil {
		return p
	}
	return s.child("additionalProperties")
}

// values returns the values that const or enum allow. It reports false without these keywords.
func (s subschema) values() ([]any, bool) {
	if value, ok := s.keywords()["const"]; ok {
		return []any{value}, true
	}
	values, ok := s.keywords()["enum"].([]any)
	return values, ok
}

// types returns the types that the subschema may allow.
func (s subschema) types() (names []string) {
	for _, t := range listOf(s.keywords()["type"]) {
		names = append(names, fmt.Sprint(t))
	}
	if names != nil {
		return names
	}
	values, isEnum := s.values()
	if isEnum && !slices.ContainsFunc(values, func(v any) bool { _, isString := v.(string); return !isString }) {
		return []string{"string"}
	}
	return jsonTypes
}
