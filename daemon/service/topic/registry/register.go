package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
)

// candidate is the schema in a request. It has no id.
type candidate struct {
	*subjects.Schema
	parsed parsed
}

// Limits of a schema's direct and indirect references.
const (
	maxImports     = 200
	maxImportBytes = 4 * subjects.MaxSchemaBytes
)

// candidate parses the schema in the body.
func (c *call) candidate() (candidate, error) {
	var body struct {
		schemaBody
		Metadata, RuleSet map[string]any
	}
	switch err := json.Unmarshal(c.body, &body); {
	case err != nil:
		return candidate{}, errorf(invalidSchema, "the request is not valid JSON: %v", err)
	case len(body.Metadata) > 0 || len(body.RuleSet) > 0:
		return candidate{}, errorf(notPermitted, "metadata and ruleSet are not supported")
	case body.ID > 0 || body.Version > 0:
		return candidate{}, errorf(notPermitted,
			"id and version cannot be chosen, because the mode IMPORT is not supported")
	case len(body.Text) > subjects.MaxSchemaBytes || len(body.References) > maxImports:
		return candidate{}, errorf(schemaTooLarge, "a schema may have %d bytes and %d references",
			subjects.MaxSchemaBytes, maxImports)
	}

	s := &subjects.Schema{Type: cmp.Or(body.Type, decode.AvroSchema), Text: body.Text}
	for _, r := range body.References {
		resolved, err := c.reference(r)
		if err != nil {
			return candidate{}, err
		}
		s.References = append(s.References, resolved)
	}
	return c.parse(s)
}

func (c *call) reference(r referenceBody) (subjects.Reference, error) {
	for _, v := range slices.Backward(c.state.Subject(r.Subject).Live()) {
		if (v.Number == r.Version || r.Version == -1) && c.mayRead(r.Subject) {
			return subjects.Reference{Name: r.Name, Subject: r.Subject, Version: v.Number, ID: v.ID}, nil
		}
	}
	return subjects.Reference{}, errorf(invalidSchema, "reference %.100q: subject %.255q has no version %d",
		r.Name, r.Subject, r.Version)
}

// parse validates a new schema, and sets its digest.
func (c *call) parse(s *subjects.Schema) (candidate, error) {
	resolved := resolve(c.state, s)
	imports := resolved.Imports()
	bytes := 0
	for _, r := range imports {
		bytes += len(r.Schema.Text)
		if r.Schema.Type != s.Type {
			return candidate{}, errorf(invalidSchema, "reference %.100q has type %s, not %.20s",
				r.Name, r.Schema.Type, s.Type)
		}
	}
	if len(imports) > maxImports || bytes > maxImportBytes {
		return candidate{}, errorf(schemaTooLarge, "a schema may import %d schemas with %d bytes",
			maxImports, maxImportBytes)
	}

	p, err := parse(resolved)
	var normalized []byte
	if err == nil {
		normalized, err = p.normalized()
	}
	if err != nil {
		return candidate{}, errorf(invalidSchema, "Invalid schema: %.1000v", err)
	}
	references := slices.SortedFunc(slices.Values(s.References), func(a, b subjects.Reference) int {
		return cmp.Compare(a.Name, b.Name)
	})
	s.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(normalized, "\x00%s %s", s.Type, textOfJSON(references))))
	return candidate{s, p}, nil
}

// find returns the newest version with the candidate's schema.
func (c *call) find(versions []subjects.Version, s candidate) (subjects.Version, bool) {
	for _, v := range slices.Backward(versions) {
		if c.state.Schema(v.ID).Digest == s.Digest {
			return v, true
		}
	}
	return subjects.Version{}, false
}

func (c *call) lookup() (any, error) {
	versions, err := c.versions()
	if err != nil {
		return nil, err
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}
	v, found := c.find(versions, s)
	if !found {
		return nil, errorf(schemaNotFound, "Schema not found")
	}
	return c.bodyOf(c.PathValue("subject"), v)
}

// register adds a version, unless the subject has the schema already.
func (c *call) register() (any, error) {
	subject := c.state.Subject(c.PathValue("subject"))
	if err := cmp.Or(checkSubjectName(subject.Name), c.checkRegisters(subject.Name)); err != nil {
		return nil, err
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}
	if v, found := c.find(subject.Live(), s); found {
		return c.bodyOf(subject.Name, v)
	}

	if err := c.checkWritable(subject); err != nil {
		return nil, err
	}
	if err := c.checkCompatible(subject, s, nil); err != nil {
		return nil, errorf(incompatible,
			"Schema being registered is incompatible with an earlier schema for subject %q: %v", subject.Name, err)
	}
	return c.addVersion(subject, s)
}

func (c *call) addVersion(subject subjects.Subject, s candidate) (any, error) {
	edit := subjects.Edit{Subject: &subject}
	i := slices.IndexFunc(c.state.Schemas, func(other *subjects.Schema) bool { return other.Digest == s.Digest })
	if i >= 0 {
		s.ID = c.state.Schemas[i].ID
	} else {
		s.ID = c.state.LastID + 1
		edit.Schema = s.Schema
	}

	v := subjects.Version{Number: subject.NextNumber(), ID: s.ID}
	subject.Versions = append(slices.Clone(subject.Versions), v)
	if err := c.commit(edit, "register", fmt.Sprintf("version %d, id %d", v.Number, v.ID)); err != nil {
		return nil, err
	}
	return describe(subject.Name, v, s.Schema), nil
}

const maxSubjectBytes = 255

func checkSubjectName(name string) error {
	switch {
	case len(name) > maxSubjectBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errorf(invalidSubject, "a subject has at most %d bytes of UTF-8, without control characters",
			maxSubjectBytes)
	case strings.HasPrefix(name, ":."):
		return errorf(invalidSubject, "subject %q has a context, and contexts are not supported", name)
	}
	return nil
}

// testCompatibility compares a schema with one version, or with the versions that a registration would check.
func (c *call) testCompatibility() (any, error) {
	subject := c.state.Subject(c.PathValue("subject"))
	if !c.mayRead(subject.Name) {
		return nil, noSubject(subject.Name)
	}
	var only []subjects.Version
	if text := c.PathValue("version"); text != "" && (text != "latest" || len(subject.Live()) > 0) {
		v, err := c.version()
		if err != nil {
			return nil, err
		}
		only = append(only, v)
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}

	messages := []string{}
	if err := c.checkCompatible(subject, s, only); err != nil {
		messages = append(messages, err.Error())
	}
	return map[string]any{"is_compatible": len(messages) == 0, "messages": messages}, nil
}

// checkCompatible checks a schema at the subject's compatibility level. versions overrides the versions that the level
// selects.
func (c *call) checkCompatible(subject subjects.Subject, s candidate, versions []subjects.Version) error {
	level, transitive := strings.CutSuffix(compatibility.effective(c.state, subject), "_TRANSITIVE")
	if versions == nil {
		versions = subject.Live()
	}
	if !transitive {
		versions = versions[max(0, len(versions)-1):]
	}
	if level == "NONE" {
		return nil
	}

	for _, v := range slices.Backward(versions) {
		if err := c.ctx.Err(); err != nil {
			return err
		}
		stored := c.state.Schema(v.ID)
		if stored.Type != s.Type {
			return fmt.Errorf("version %d has type %s", v.Number, stored.Type)
		}
		old, err := parse(resolve(c.state, stored))
		if err == nil && level != "FORWARD" {
			err = s.parsed.reads(old)
		}
		if err != nil {
			return fmt.Errorf("the new schema cannot read data of version %d: %w", v.Number, err)
		}
		if level != "BACKWARD" {
			err = old.reads(s.parsed)
		}
		if err != nil {
			return fmt.Errorf("version %d cannot read data of the new schema: %w", v.Number, err)
		}
	}
	return nil
}
