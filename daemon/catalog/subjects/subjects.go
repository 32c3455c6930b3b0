// Package subjects has the state of the schema registry, as a part of the catalog:
//
//	subject orders-value   version 1 → id 1, version 2 → id 4
//	subject returns-value  version 1 → id 1
//
// A schema has one id in all subjects. Package registry parses schemas, checks their compatibility and serves them. All
// values are immutable, and their JSON is part of the disk and backup formats. See
// docs/internals/streams.md.
package subjects

import (
	"cmp"
	"math"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
)

// Limits of the registry, which every node keeps in memory.
const (
	MaxSchemaBytes = 512 << 10 // size of one schema's text
	MaxBytes       = 16 << 20  // size of all schemas
	MaxSubjects    = 10_000
	MaxVersions    = 50_000 // versions of all subjects, including soft-deleted versions
	MaxHistory     = 1000   // versions of one subject
)

// State is the content of the registry. The zero value is empty.
type State struct {
	Revision uint64     `json:"revision,omitempty"` // counts changes
	LastID   int32      `json:"last_id,omitempty"`
	Config   Config     `json:"config,omitzero"`
	Schemas  []*Schema  `json:"schemas,omitempty"`  // sorted by id
	Subjects []*Subject `json:"subjects,omitempty"` // sorted by name
}

// Config has the settings of the registry or of a subject. An empty field means the default.
type Config struct {
	Compatibility string `json:"compatibility,omitempty"`
	Mode          string `json:"mode,omitempty"`
}

// Schema is a registered schema.
type Schema struct {
	ID         int32       `json:"id"`
	Type       string      `json:"type"`
	Text       string      `json:"text"`
	References []Reference `json:"references,omitempty"`

	// Digest is the hash of the normalized text and the references. Equal schemas have equal digests.
	Digest string `json:"digest"`
}

// Reference names a version that a schema imports.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"` // the schema id of that version; lower than the id of the importing schema
}

// Subject is a named history of schemas.
type Subject struct {
	Name     string    `json:"name"`
	Config   Config    `json:"config,omitzero"`
	Versions []Version `json:"versions,omitempty"` // sorted by number
}

// Version is a schema in a subject.
type Version struct {
	Number  int32 `json:"number"`
	ID      int32 `json:"id"`
	Deleted bool  `json:"deleted,omitempty"` // soft-deleted: its id can still be read
}

// Schema returns the schema with an id, or nil.
func (s *State) Schema(id int32) *Schema {
	if i, found := s.findSchema(id); found {
		return s.Schemas[i]
	}
	return nil
}

func (s *State) findSchema(id int32) (int, bool) {
	return slices.BinarySearchFunc(s.Schemas, id, func(a *Schema, id int32) int { return cmp.Compare(a.ID, id) })
}

// Subject returns a subject. A missing subject has only its name.
func (s *State) Subject(name string) Subject {
	if i, found := s.findSubject(name); found {
		return *s.Subjects[i]
	}
	return Subject{Name: name}
}

func (s *State) findSubject(name string) (int, bool) {
	return slices.BinarySearchFunc(s.Subjects, name, func(a *Subject, name string) int {
		return cmp.Compare(a.Name, name)
	})
}

// Live returns a copy of the versions that are not deleted.
func (s Subject) Live() []Version {
	return slices.DeleteFunc(slices.Clone(s.Versions), func(v Version) bool { return v.Deleted })
}

// NextNumber returns the number for a new version.
func (s Subject) NextNumber() int32 {
	if len(s.Versions) == 0 {
		return 1
	}
	return s.Versions[len(s.Versions)-1].Number + 1
}

// Has reports whether a version of the subject, even a deleted version, has the schema with an id.
func (s Subject) Has(id int32) bool {
	return slices.ContainsFunc(s.Versions, func(v Version) bool { return v.ID == id })
}

// Edit is a change of the registry.
type Edit struct {
	Revision uint64   `json:"revision"`          // the revision against which the edit was validated
	Config   *Config  `json:"config,omitempty"`  // replaces the registry's settings
	Schema   *Schema  `json:"schema,omitempty"`  // a new schema, with the id LastID+1
	Subject  *Subject `json:"subject,omitempty"` // replaces a subject
}

// Apply returns the state after an edit, without the schemas that are then in no subject. It returns fault.Conflict if
// the registry has changed since the edit was validated.
func (s *State) Apply(e Edit) (*State, error) {
	if e.Revision != s.Revision {
		return nil, fault.Errorf(fault.Conflict, "the schema registry was changed concurrently").WithHint("try again")
	}

	next := s.successor()
	if e.Config != nil {
		next.Config = *e.Config
	}
	if e.Schema != nil {
		next.LastID = max(next.LastID, e.Schema.ID)
		next.Schemas = append(next.Schemas, e.Schema)
		if e.Schema.ID <= s.LastID {
			return nil, fault.Errorf(fault.InvalidArgument, "schema id %d was used before", e.Schema.ID)
		}
	}
	if e.Subject != nil {
		next.setSubject(e.Subject)
		next.dropUnused()
	}
	return next, next.Check()
}

// successor returns a copy of s whose lists may be changed.
func (s *State) successor() *State {
	return &State{
		Revision: s.Revision + 1,
		LastID:   s.LastID,
		Config:   s.Config,
		Schemas:  slices.Clone(s.Schemas),
		Subjects: slices.Clone(s.Subjects),
	}
}

func (s *State) setSubject(subject *Subject) {
	i, found := s.findSubject(subject.Name)
	if found {
		s.Subjects = slices.Delete(s.Subjects, i, i+1)
	}
	if len(subject.Versions) > 0 || subject.Config != (Config{}) {
		s.Subjects = slices.Insert(s.Subjects, i, subject)
	}
}

func (s *State) dropUnused() {
	used := map[int32]bool{}
	for _, subject := range s.Subjects {
		for _, v := range subject.Versions {
			used[v.ID] = true
		}
	}
	s.AddImports(used)
	s.Schemas = slices.DeleteFunc(s.Schemas, func(schema *Schema) bool { return !used[schema.ID] })
}

// AddImports extends a set of ids by the schemas that they import, directly or not.
func (s *State) AddImports(ids map[int32]bool) {
	for _, schema := range slices.Backward(s.Schemas) {
		for _, r := range schema.References {
			ids[r.ID] = ids[r.ID] || ids[schema.ID]
		}
	}
}

// Check returns an error if the state is inconsistent, or exceeds the limits.
func (s *State) Check() error {
	damaged := fault.Errorf(fault.InvalidArgument, "the schema registry is inconsistent")
	if slices.Contains(s.Schemas, nil) || slices.Contains(s.Subjects, nil) {
		return damaged
	}

	bytes := 0
	for i, schema := range s.Schemas {
		isBroken := func(r Reference) bool { return r.ID >= schema.ID || s.Schema(r.ID) == nil }
		outOfOrder := i > 0 && schema.ID <= s.Schemas[i-1].ID
		if outOfOrder || schema.ID > s.LastID || slices.ContainsFunc(schema.References, isBroken) {
			return damaged
		}
		bytes += len(schema.Text)
		for _, r := range schema.References {
			bytes += len(r.Name) + len(r.Subject)
		}
	}

	versions := 0
	for i, subject := range s.Subjects {
		lacksSchema := func(v Version) bool { return s.Schema(v.ID) == nil }
		outOfOrder := i > 0 && subject.Name <= s.Subjects[i-1].Name
		if outOfOrder || slices.ContainsFunc(subject.Versions, lacksSchema) {
			return damaged
		}
		if len(subject.Versions) > MaxHistory {
			return limitError("versions in subject "+subject.Name, MaxHistory)
		}
		versions += len(subject.Versions)
	}

	switch {
	case bytes > MaxBytes:
		return limitError("bytes of schemas", MaxBytes)
	case len(s.Subjects) > MaxSubjects:
		return limitError("subjects", MaxSubjects)
	case versions > MaxVersions:
		return limitError("versions", MaxVersions)
	}
	return nil
}

func limitError(what string, limit int) error {
	return fault.Errorf(fault.LimitExceeded, "the schema registry has reached its limit of %d %s", limit, what).
		WithHint("delete unused versions permanently")
}

// reservedIDs exceeds the ids that a registry can plausibly issue after its last checkpoint or backup.
const reservedIDs = 100_000

// SkipIDs returns the state with which a registry continues from an older copy. Producers may still use ids that the
// copy lacks, and these must never mean another schema.
func (s *State) SkipIDs() *State {
	next := s.successor()
	next.LastID += min(reservedIDs, math.MaxInt32-next.LastID)
	return next
}

// Restore returns the state with the schemas of a backup under their original ids. A version that a subject lacks is
// appended as soft-deleted, so that its records can be read. Only a new subject from another cluster keeps its live
// versions.
func (s *State) Restore(backup *State, isOwn bool) (*State, error) {
	if err := backup.Check(); err != nil {
		return nil, err
	}
	next := s.successor()
	for _, schema := range backup.Schemas {
		i, found := next.findSchema(schema.ID)
		if !found {
			next.Schemas = slices.Insert(next.Schemas, i, schema)
		} else if next.Schemas[i].Digest != schema.Digest {
			return nil, fault.Errorf(fault.Conflict,
				"schema id %d means different schemas in the backup and in this cluster", schema.ID).
				WithHint("restore into a cluster without registered schemas, or omit the topics: --exclude TOPIC")
		}
	}

	for _, from := range backup.Subjects {
		if _, exists := s.findSubject(from.Name); exists || isOwn {
			from = s.Subject(from.Name).withDeleted(from.Versions)
		}
		next.setSubject(from)
	}

	if !isOwn && len(s.Subjects) == 0 {
		next.Config = cmp.Or(s.Config, backup.Config)
	}
	if !isOwn {
		next.LastID = max(s.LastID, backup.SkipIDs().LastID)
	}
	next.LastID = max(next.LastID, backup.LastID)
	return next, next.Check()
}

// withDeleted returns the subject with a soft-deleted version for each schema that it lacks.
func (s Subject) withDeleted(versions []Version) *Subject {
	s.Versions = slices.Clone(s.Versions)
	for _, v := range versions {
		if !s.Has(v.ID) {
			s.Versions = append(s.Versions, Version{Number: max(v.Number, s.NextNumber()), ID: v.ID, Deleted: true})
		}
	}
	return &s
}
