package registry

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/subjects"
)

// setting is a property of the registry that a subject can override.
type setting struct {
	name, responseName string   // in PUT, and in the responses of GET and DELETE
	values             []string // the first is the default
	field              func(*subjects.Config) *string
	invalid, unset     int // error codes
}

var (
	compatibility = setting{
		"compatibility", "compatibilityLevel",
		[]string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"},
		func(c *subjects.Config) *string { return &c.Compatibility }, invalidCompatibility, noCompatibility,
	}
	mode = setting{
		"mode", "mode", []string{"READWRITE", readOnly}, func(c *subjects.Config) *string { return &c.Mode },
		invalidMode, noMode,
	}
)

const readOnly = "READONLY"

func (s setting) effective(state *subjects.State, subject subjects.Subject) string {
	return cmp.Or(*s.field(&subject.Config), *s.field(&state.Config), s.values[0])
}

func (c *call) checkWritable(subject subjects.Subject) error {
	if mode.effective(c.state, subject) == readOnly {
		return errorf(notPermitted, "Subject %s is in read-only mode", subject.Name)
	}
	return nil
}

func (s setting) get(c *call) (any, error) {
	subject := c.state.Subject(c.PathValue("subject"))
	if subject.Name != "" && !c.mayRead(subject.Name) {
		subject.Config = subjects.Config{}
	}
	if subject.Name != "" && *s.field(&subject.Config) == "" && !c.flag("defaultToGlobal") {
		return nil, errorf(s.unset, "Subject '%.255s' does not have subject-level %s configured", subject.Name, s.name)
	}
	return map[string]string{s.responseName: s.effective(c.state, subject)}, nil
}

func (s setting) put(c *call) (any, error) {
	var body map[string]any
	if err := json.Unmarshal(c.body, &body); err != nil {
		return nil, errorf(s.invalid, "the request is not valid JSON: %v", err)
	}
	for name, value := range body {
		isImplied := name == "normalize" && value == true // schemas are always normalized
		if name != s.name && name != s.responseName && value != nil && !isImplied {
			return nil, errorf(notPermitted, "the setting %.40q is not supported", name)
		}
	}

	value, isSet := body[s.name].(string)
	if !isSet {
		value, isSet = body[s.responseName].(string)
	}
	if !isSet && body["normalize"] == true {
		return body, c.checkManages(c.PathValue("subject"))
	}
	value = strings.ToUpper(value)
	if !slices.Contains(s.values, value) {
		return nil, errorf(s.invalid, "%s %.40q is not supported; use %s", s.name, value, strings.Join(s.values, ", "))
	}
	return map[string]string{s.name: value}, s.set(c, value)
}

// reset removes a setting, and answers with its previous value.
func (s setting) reset(c *call) (any, error) {
	previous, err := s.get(c)
	if err != nil {
		return nil, noSubject(c.PathValue("subject"))
	}
	return previous, s.set(c, "")
}

func (s setting) set(c *call, value string) error {
	subject := c.state.Subject(c.PathValue("subject"))
	if err := cmp.Or(checkSubjectName(subject.Name), c.checkManages(subject.Name)); err != nil {
		return err
	}
	edit := subjects.Edit{Subject: &subject}
	config := &subject.Config
	if subject.Name == "" {
		config = new(c.state.Config)
		edit = subjects.Edit{Config: config}
	}
	*s.field(config) = value
	return c.commit(edit, "configure", s.name+" "+cmp.Or(value, "default"))
}
