// Package avrocheck rejects the Avro schemas that the Avro library cannot parse in bounded time. The library expands
// defaults, so each line of
//
//	record r1 { r0 a = {}; r0 b = {}; }
//	record r2 { r1 a = {}; r1 b = {}; }
//
// doubles its work, and it cannot be interrupted. Check every schema from outside before the library parses it.
package avrocheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Limits of the expansion of all defaults.
const (
	maxSteps = 1 << 20
	maxDepth = 200
)

// unionVisits is how often the library visits a value for each branch of a union.
const unionVisits = 3

var errDefaults = errors.New(
	"the defaults of the Avro schema are too large or too deeply nested when they are expanded",
)

// Schemas checks schemas that may refer to each other's types.
func Schemas(texts ...string) error {
	x := &defaultExpander{named: map[string][]any{}}
	for _, text := range texts {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		var tree any
		if err := d.Decode(&tree); err != nil {
			return fmt.Errorf("the Avro schema is not valid JSON: %v", err)
		}
		x.collect(tree)
	}

	for _, field := range x.defaulted {
		x.expand(field, field["default"], 0)
	}
	if x.steps > maxSteps {
		return errDefaults
	}
	return nil
}

// defaultExpander computes an upper bound on the library's work. It ignores namespaces, and tries every type with a
// name, so that it need not resolve names exactly as the library does.
type defaultExpander struct {
	named     map[string][]any // records and enums, by name without the namespace
	defaulted []map[string]any // the fields that have a default
	steps     int
}

func shortName(name string) string { return name[strings.LastIndex(name, ".")+1:] }

// collect finds the named types and the defaults of a schema.
func (x *defaultExpander) collect(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			x.collect(child)
		}
	case map[string]any:
		if name, ok := node["name"].(string); ok && (node["fields"] != nil || node["symbols"] != nil) {
			x.named[shortName(name)] = append(x.named[shortName(name)], node)
		}
		if _, ok := node["default"]; ok {
			x.defaulted = append(x.defaulted, node)
		}
		for _, key := range []string{"type", "fields", "items", "values"} {
			x.collect(node[key])
		}
	}
}

// expand counts the steps for a value of a type. A field counts as its type.
func (x *defaultExpander) expand(avroType, value any, depth int) {
	x.steps++
	if depth > maxDepth {
		x.steps += maxSteps
	}
	if x.steps > maxSteps {
		return
	}

	switch t := avroType.(type) {
	case string:
		x.steps += len(t) / bytesPerStep
		if text, ok := value.(string); ok {
			x.steps += len(text) / bytesPerStep
		}
		for _, definition := range x.named[shortName(t)] {
			x.expand(definition, value, depth+1)
		}
	case []any:
		for range unionVisits {
			for _, branch := range t {
				x.steps += countValues(value) // the library copies it
				x.expand(branch, value, depth+1)
				if x.steps > maxSteps {
					return
				}
			}
		}
	case map[string]any:
		x.expandDefinition(t, value, depth+1)
	}
}

const bytesPerStep = 16

func (x *defaultExpander) expandDefinition(t map[string]any, value any, depth int) {
	fields, isRecord := t["fields"].([]any)
	symbols, isEnum := t["symbols"].([]any)
	x.steps += len(symbols) / bytesPerStep
	isKeyword := (isRecord && (t["type"] == "record" || t["type"] == "error")) || (isEnum && t["type"] == "enum")
	if !isKeyword {
		x.expand(t["type"], value, depth)
	}

	switch value := value.(type) {
	case []any:
		for _, element := range value {
			x.expand(t["items"], element, depth)
		}
	case map[string]any:
		for key, member := range value {
			x.steps += len(key) / bytesPerStep
			x.expand(t["values"], member, depth)
		}
		for _, f := range fields {
			field, _ := f.(map[string]any)
			name, _ := field["name"].(string)
			member, isGiven := value[name]
			if !isGiven {
				member = field["default"]
			}
			x.steps += len(name) / bytesPerStep
			x.expand(field, member, depth)
		}
	}
}

// countValues returns the number of values inside a JSON value.
func countValues(value any) (n int) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			n += 1 + countValues(element)
		}
	case map[string]any:
		for _, member := range value {
			n += 1 + countValues(member)
		}
	}
	return n
}
