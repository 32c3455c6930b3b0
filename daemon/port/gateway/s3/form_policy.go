package s3

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The signature of a form covers only its policy, which limits all other fields:
//
//	{"expiration": "2035-01-01T12:00:00Z",
//	 "conditions": [{"bucket": "photos"}, ["starts-with", "$key", "inbox/"], ["content-length-range", 1, 1048576]]}

// The fields that each version of a signature needs.
var (
	formFieldsV2 = []string{keyIDV2, "Signature", "policy"}
	formFieldsV4 = []string{"x-amz-algorithm", "x-amz-credential", "x-amz-date", "policy", "x-amz-signature"}
)

// unconditionalFields need no condition in a policy.
var unconditionalFields = []string{"awsaccesskeyid", "policy", "signature", "x-amz-signature"}

func (f *form) has(field string) bool { return f.fields[strings.ToLower(field)] != "" }

func (f *form) signature() (*Signature, error) {
	isV2 := f.has(keyIDV2)
	needed := formFieldsV4
	if isV2 {
		needed = formFieldsV2
	}
	if !slices.ContainsFunc(needed, f.has) {
		return nil, errUnsigned
	}
	for _, field := range needed {
		if !f.has(field) {
			return nil, missingField(field)
		}
	}

	s := &Signature{Service: "s3", SessionToken: f.fields["x-amz-security-token"]}
	if isV2 {
		s.KeyID = f.fields["awsaccesskeyid"]
		s.value = f.fields["signature"]
		s.textsV2 = []string{f.fields["policy"]}
		return s, nil
	}

	if name := f.fields["x-amz-algorithm"]; name != algorithm {
		return nil, invalidArgument("X-Amz-Algorithm", shorten(name),
			"X-Amz-Algorithm only supports "+quoted(algorithm))
	}
	date := f.fields["x-amz-date"]
	if _, err := time.Parse(timeLayout, date); err != nil {
		return nil, invalidArgument("X-Amz-Date", shorten(date), "X-Amz-Date must be in the ISO8601 Long Format")
	}
	credential := f.fields["x-amz-credential"]
	if problem := s.parseCredential(credential); problem != "" {
		return nil, invalidArgument("X-Amz-Credential", shorten(credential), problem)
	}
	s.value = f.fields["x-amz-signature"]
	s.policy = f.fields["policy"]
	return s, nil
}

func (s *Signature) verifyPolicy() error {
	if s.signsText(s.value, []byte(s.policy)) {
		return nil
	}
	return errSignature.with("AWSAccessKeyId", s.KeyID).
		hint("the signature does not match the form's policy: check the secret of key %s", s.KeyID)
}

// checkPolicy rejects a form that its policy does not allow, and sets the limits of its file. Only the form of a
// cluster without tokens can lack a policy.
func (f *form) checkPolicy(bucket string, now time.Time) error {
	if f.has("bucket") && f.fields["bucket"] != bucket {
		return deniedByPolicy("the field bucket is not the bucket of the URL, %.80q", bucket)
	}
	if !f.has("policy") {
		return nil
	}
	p, err := parseFormPolicy(f.fields["policy"])
	if err != nil {
		return err
	}
	if now.After(p.expiration) {
		return deniedByPolicy("Policy expired.")
	}

	f.fields["bucket"] = bucket
	f.sizes = p.sizes
	isCovered := map[string]bool{}
	for _, c := range p.conditions {
		if !c.holds(f.fields[c.field]) {
			return deniedByPolicy("Policy Condition failed: [%q, %q, %q]", c.operator, "$"+c.field, c.value)
		}
		isCovered[c.field] = true
	}
	for _, field := range slices.Sorted(maps.Keys(f.fields)) {
		isExempt := slices.Contains(unconditionalFields, field) || strings.HasPrefix(field, "x-ignore-")
		if !isCovered[field] && !isExempt {
			return deniedByPolicy("Extra input fields: %s", shorten(field))
		}
	}
	return nil
}

func deniedByPolicy(format string, args ...any) error {
	return Errorf(AccessDenied, "Invalid according to Policy: "+format, args...)
}

func invalidPolicy(format string, args ...any) error {
	return Errorf(Code{"InvalidPolicyDocument", 400}, "Invalid Policy: "+format, args...)
}

type formPolicy struct {
	expiration time.Time
	conditions []fieldCondition
	sizes      sizeRange
}

// sizeRange has inclusive limits in bytes.
type sizeRange struct{ least, most int64 }

var anySize = sizeRange{0, math.MaxInt64}

// fieldCondition is a condition with the operator "eq" or "starts-with". A missing field counts as empty.
type fieldCondition struct{ operator, field, value string }

func (c fieldCondition) holds(value string) bool {
	if c.operator == "eq" {
		return value == c.value
	}
	if c.field != "content-type" {
		return strings.HasPrefix(value, c.value)
	}
	// A browser takes "image/png, text/html" for HTML.
	return !slices.ContainsFunc(strings.Split(value, ","), func(kind string) bool {
		return !strings.HasPrefix(strings.TrimSpace(kind), c.value)
	})
}

func parseFormPolicy(encoded string) (*formPolicy, error) {
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, invalidPolicy("Invalid 'Base64' encoding.")
	}
	var members map[string]json.RawMessage // a struct would accept names in any case
	if err := json.Unmarshal([]byte(dollarEscapes.Replace(string(text))), &members); err != nil {
		return nil, invalidPolicy("Invalid JSON.")
	}

	p := &formPolicy{sizes: anySize}
	if err := json.Unmarshal(members["expiration"], &p.expiration); err != nil {
		return nil, invalidPolicy("'expiration' must be a time such as 2035-01-01T12:00:00Z.")
	}
	var conditions []json.RawMessage
	if err := json.Unmarshal(members["conditions"], &conditions); err != nil {
		return nil, invalidPolicy("'conditions' must be a list.")
	}
	if len(members) != 2 {
		return nil, invalidPolicy("only 'expiration' and 'conditions' are allowed.")
	}
	for _, c := range conditions {
		if !p.add(c) {
			return nil, invalidPolicy("Invalid Condition: %s", shorten(string(c)))
		}
	}
	return p, nil
}

// dollarEscapes removes the escape that a policy has in addition to those of JSON.
var dollarEscapes = strings.NewReplacer(`\\`, `\\`, `\$`, `$`)

// policyTerm is a string or a number in a condition.
type policyTerm string

// UnmarshalJSON implements json.Unmarshaler.
func (t *policyTerm) UnmarshalJSON(text []byte) error {
	if text[0] == '"' {
		return json.Unmarshal(text, (*string)(t))
	}
	if string(text) == "null" { // as an empty prefix, it would allow everything
		return strconv.ErrSyntax
	}
	return json.Unmarshal(text, (*json.Number)(t))
}

// add adds a condition, and reports whether it is valid.
func (p *formPolicy) add(condition json.RawMessage) bool {
	var exact map[string]policyTerm
	if json.Unmarshal(condition, &exact) == nil {
		for field, value := range exact {
			p.conditions = append(p.conditions, fieldCondition{"eq", strings.ToLower(field), string(value)})
		}
		return len(exact) == 1
	}

	var terms []policyTerm
	if err := json.Unmarshal(condition, &terms); err != nil || len(terms) != 3 {
		return false
	}
	switch operator := strings.ToLower(string(terms[0])); operator {
	case "eq", "starts-with":
		field, isField := strings.CutPrefix(strings.ToLower(string(terms[1])), "$")
		p.conditions = append(p.conditions, fieldCondition{operator, field, string(terms[2])})
		return isField
	case "content-length-range":
		least, hasLeast := offset(string(terms[1]))
		most, hasMost := offset(string(terms[2]))
		p.sizes = sizeRange{max(p.sizes.least, least), min(p.sizes.most, most)}
		return hasLeast && hasMost
	}
	return false
}
