package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// JSON is the type of JSON documents, which keep their text, including white space. It is Arrow's extension type
// arrow.json, and equal to the type in the package arrow/extensions if that is stored as a string. See UUID for why
// that package is not used.
var JSON = &JSONType{arrow.ExtensionBase{Storage: arrow.BinaryTypes.String}}

const jsonName = "arrow.json"

// JSONType is the Go type of JSON. It implements arrow.ExtensionType.
type JSONType struct{ arrow.ExtensionBase }

// ExtensionName returns the name of the type in Arrow's metadata.
func (*JSONType) ExtensionName() string { return jsonName }

// ExtensionEquals reports whether other is a JSON type with the same storage type.
func (t *JSONType) ExtensionEquals(other arrow.ExtensionType) bool {
	return IsJSON(other) && arrow.TypeEqual(t.Storage, other.StorageType())
}

// ArrayType returns the type of arrays of JSON documents.
func (*JSONType) ArrayType() reflect.Type { return reflect.TypeFor[JSONArray]() }

// Serialize returns the type's parameters, of which there are none.
func (*JSONType) Serialize() string { return "" }

// Deserialize returns the JSON type with the given storage type.
func (*JSONType) Deserialize(storage arrow.DataType, _ string) (arrow.ExtensionType, error) {
	if id := storage.ID(); id != arrow.STRING && id != arrow.LARGE_STRING && id != arrow.STRING_VIEW {
		return nil, fmt.Errorf("JSON must be stored as a string, not as %s", storage)
	}
	return &JSONType{arrow.ExtensionBase{Storage: storage}}, nil
}

// String returns the type's name.
func (*JSONType) String() string { return "json" }

// JSONArray is an array of JSON documents.
type JSONArray struct{ array.ExtensionArrayBase }

// ValueStr returns the document in row i, or array.NullValueStr.
func (a *JSONArray) ValueStr(i int) string { return a.Storage().ValueStr(i) }

// String returns the documents as text.
func (a *JSONArray) String() string { return a.Storage().String() }

// IsJSON reports whether t is a JSON type, defined by this or another package.
func IsJSON(t arrow.DataType) bool {
	e, ok := t.(arrow.ExtensionType)
	return ok && e.ExtensionName() == jsonName
}

// CheckJSON returns an error unless text is one JSON value by RFC 8259, which DuckDB and PostgreSQL can both parse.
func CheckJSON(text []byte) error {
	var err error
	switch {
	case !json.Valid(text):
		err = json.Unmarshal(text, new(json.RawMessage))
	case !utf8.Valid(text):
		err = errors.New("invalid UTF-8")
	case hasLoneSurrogate(text):
		err = errors.New("an escape is half of a surrogate pair")
	default:
		return nil
	}
	return fmt.Errorf("%.60q is not valid JSON: %w", text, err)
}

// hasLoneSurrogate reports whether syntactically valid JSON has an escape such as \ud800, which stands for no
// character.
func hasLoneSurrogate(text []byte) bool {
	const length = len(`\ud800`)
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		if r := escapedRune(text[i:]); utf16.IsSurrogate(r) {
			i += length
			if utf16.DecodeRune(r, escapedRune(text[i:])) == unicode.ReplacementChar {
				return true
			}
		}
		i++ // the escaped character may be a backslash
	}
	return false
}

// escapedRune returns the value of a \u escape at the start of valid JSON text, or 0.
func escapedRune(text []byte) rune {
	if text[0] != '\\' || text[1] != 'u' {
		return 0
	}
	r, _ := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(r)
}
