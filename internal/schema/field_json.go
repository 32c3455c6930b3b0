package schema

import "encoding/json"

// fieldJSON is the JSON form of a field in the catalog, in segment footers and
// in messages. Names may be added, but never changed, because files contain
// them.
type fieldJSON struct {
	ID       int32        `json:"id"`
	Name     string       `json:"name"`
	Type     string       `json:"type"`
	Nullable bool         `json:"nullable"`
	Doc      string       `json:"doc,omitempty"`
	Default  Default      `json:"default,omitzero"`
	Declared DeclaredType `json:"declared,omitzero"`
	Origin   int32        `json:"origin,omitempty"`
	Inferred bool         `json:"inferred,omitempty"`
}

// MarshalJSON writes the type in its text form (see TypeText).
func (f Field) MarshalJSON() ([]byte, error) {
	return json.Marshal(fieldJSON{
		f.ID, f.Name, TypeText(f.Type), f.Nullable, f.Doc, f.Default, f.Declared, f.Origin, f.IsInferred,
	})
}

// UnmarshalJSON reads the output of MarshalJSON. It fails if the text of the
// type is invalid.
func (f *Field) UnmarshalJSON(b []byte) error {
	var j fieldJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	t, err := ParseType(j.Type)
	if err != nil {
		return err
	}
	*f = Field{j.ID, j.Name, t, j.Nullable, j.Doc, j.Default, j.Declared, j.Inferred, j.Origin}
	return nil
}
