package registry

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
)

// schemaBody is a schema in a request or response.
type schemaBody struct {
	Subject    string          `json:"subject,omitempty"`
	Version    int32           `json:"version,omitempty"`
	ID         int32           `json:"id,omitempty"`
	Type       string          `json:"schemaType,omitempty"`
	References []referenceBody `json:"references,omitempty"`
	Text       string          `json:"schema"`
}

type referenceBody struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// plainText is a result that is not encoded as JSON.
type plainText string

// textOf returns a handler that answers with only the text of a schema.
func textOf(h handler) handler {
	return func(c *call) (any, error) {
		result, err := h(c)
		body, _ := result.(schemaBody)
		return plainText(body.Text), err
	}
}

func describe(subject string, v subjects.Version, s *subjects.Schema) schemaBody {
	body := schemaBody{Subject: subject, Version: v.Number, ID: v.ID, Type: s.Type, Text: s.Text}
	for _, r := range s.References {
		body.References = append(body.References, referenceBody{r.Name, r.Subject, r.Version})
	}
	return body
}

// bodyOf returns a version of a subject in the format that the call asks for.
func (c *call) bodyOf(subject string, v subjects.Version) (schemaBody, error) {
	s := c.state.Schema(v.ID)
	body := describe(subject, v, s)
	var err error
	switch format := c.URL.Query().Get("format"); {
	case format == "serialized" && s.Type == decode.ProtobufSchema:
		body.Text, err = serializedProtobuf(resolve(c.state, s))
	case format != "" && format != "serialized" && format != "default":
		err = errorf(notPermitted, "the format %.40q is not supported", format)
	}
	return body, err
}

// listed returns the versions that the parameters deleted and deletedOnly select.
func (c *call) listed(s subjects.Subject) []subjects.Version {
	deletedOnly := c.flag("deletedOnly") || c.flag("deleted_only")
	withDeleted := deletedOnly || c.flag("deleted")
	return slices.DeleteFunc(slices.Clone(s.Versions), func(v subjects.Version) bool {
		return (v.Deleted && !withDeleted) || (!v.Deleted && deletedOnly)
	})
}

func noSubject(name string) error {
	return errorf(subjectNotFound, "Subject '%.255s' not found.", name)
}

// versions returns the listed versions of the subject in the path. A hidden subject is not found.
func (c *call) versions() ([]subjects.Version, error) {
	name := c.PathValue("subject")
	versions := c.listed(c.state.Subject(name))
	if len(versions) == 0 || !c.mayRead(name) {
		return nil, noSubject(name)
	}
	return versions, nil
}

// choose returns the version in the path.
func (c *call) choose(versions []subjects.Version) (subjects.Version, error) {
	text := c.PathValue("version")
	if text == "latest" || text == "-1" {
		return versions[len(versions)-1], nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 {
		return subjects.Version{}, errorf(invalidVersion, `%.40q is not a version; use a positive number or "latest"`,
			text)
	}
	for _, v := range versions {
		if v.Number == int32(number) {
			return v, nil
		}
	}
	return subjects.Version{}, errorf(versionNotFound, "Version %d not found.", number)
}

func (c *call) version() (subjects.Version, error) {
	versions, err := c.versions()
	if err != nil {
		return subjects.Version{}, err
	}
	return c.choose(versions)
}

func (c *call) getVersion() (any, error) {
	v, err := c.version()
	if err != nil {
		return nil, err
	}
	return c.bodyOf(c.PathValue("subject"), v)
}

func (c *call) listVersions() (any, error) {
	versions, err := c.versions()
	return page(c, numbersOf(versions)), err
}

func numbersOf(versions []subjects.Version) (numbers []int32) {
	for _, v := range versions {
		numbers = append(numbers, v.Number)
	}
	return numbers
}

// matching returns the readable subjects with the prefix in the parameter subjectPrefix.
func (c *call) matching() []*subjects.Subject {
	prefix := strings.TrimPrefix(c.URL.Query().Get("subjectPrefix"), ":*:") // all contexts
	return slices.DeleteFunc(c.readable(), func(s *subjects.Subject) bool { return !strings.HasPrefix(s.Name, prefix) })
}

func (c *call) listSubjects() (any, error) {
	var names []string
	for _, s := range c.matching() {
		if len(c.listed(*s)) > 0 {
			names = append(names, s.Name)
		}
	}
	return page(c, names), nil
}

// use is a version of a subject.
type use struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

func (c *call) listSchemas() (any, error) {
	if c.URL.Query().Has("format") {
		return nil, errorf(notPermitted, "the parameter format is not supported for lists")
	}
	var all []schemaBody
	for _, s := range c.matching() {
		versions := c.listed(*s)
		if c.flag("latestOnly") {
			versions = versions[max(0, len(versions)-1):]
		}
		for _, v := range versions {
			all = append(all, describe(s.Name, v, c.state.Schema(v.ID)))
		}
	}
	return page(c, all), nil
}

// uses returns the id in the path, and its listed versions in readable subjects. A schema that is in no such subject is
// not found.
func (c *call) uses() (id int32, uses []use, err error) {
	number, _ := strconv.ParseInt(c.PathValue("id"), 10, 32)
	id = int32(number)
	err = errorf(schemaNotFound, "Schema %.20s not found", c.PathValue("id"))
	for _, s := range c.state.Subjects {
		if !s.Has(id) || !c.mayRead(s.Name) {
			continue
		}
		err = nil
		for _, v := range c.listed(*s) {
			if v.ID == id {
				uses = append(uses, use{s.Name, v.Number})
			}
		}
	}
	return id, uses, err
}

func (c *call) getSchema() (any, error) {
	id, _, err := c.uses()
	if err != nil {
		return nil, err
	}
	return c.bodyOf("", subjects.Version{ID: id})
}

func (c *call) versionsOfSchema() (any, error) {
	_, uses, err := c.uses()
	return page(c, uses), err
}

func (c *call) subjectsOfSchema() (any, error) {
	_, uses, err := c.uses()
	var names []string
	for _, u := range uses {
		names = append(names, u.Subject)
	}
	return page(c, slices.Compact(names)), err
}

func (c *call) referencedBy() (any, error) {
	v, err := c.version()
	return page(c, c.importers(c.PathValue("subject"), v, false)), err
}

// importers returns the ids of the schemas in other versions that refer to a version.
func (c *call) importers(subject string, v subjects.Version, withDeleted bool) (ids []int32) {
	refers := func(r subjects.Reference) bool { return r.Subject == subject && r.Version == v.Number }
	for _, s := range c.state.Subjects {
		for _, other := range s.Versions {
			if (withDeleted || !other.Deleted) && slices.ContainsFunc(c.state.Schema(other.ID).References, refers) {
				ids = append(ids, other.ID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
