package s3

import (
	"encoding/base64"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
)

func formWith(conditions string) *form {
	policy := `{"expiration": "2035-01-01T00:00:00.000Z", "conditions": [{"bucket": "b"}, ` + conditions + `]}`
	return &form{fields: map[string]string{"key": "$a", "policy": base64.StdEncoding.EncodeToString([]byte(policy))}}
}

func TestPolicyConditions(t *testing.T) {
	const invalid, denied = "InvalidPolicyDocument", "AccessDenied"
	for conditions, want := range map[string]string{
		`{"KEY": "\$a"}`: "",
		`["Starts-With", "$key", ""], ["content-length-range", "1", 2]`: "",
		`{"key": "$a"}, {"key": "b"}`:                                   denied,
		`{"key": "$a"}, {"acl": "private"}`:                             denied,
		`{}`:                                                            invalid,
		`["starts-with", "$key", null]`:                                 invalid,
		`["starts-with", "key", ""]`:                                    invalid,
		`["ends-with", "$key", "a"]`:                                    invalid,
		`["content-length-range", 1]`:                                   invalid,
		`["content-length-range", -1, 1]`:                               invalid,
	} {
		got := ""
		if err := formWith(conditions).checkPolicy("b", then); err != nil {
			got = ErrorOf(err).Code.Name
		}
		if got != want {
			t.Errorf("%s: %q; want %q", conditions, got, want)
		}
	}
}

func FuzzFormPolicy(f *testing.F) {
	f.Add(`["starts-with", "$key", "\$"], ["content-length-range", 1, 2]`)
	f.Fuzz(func(t *testing.T, conditions string) {
		if err := formWith(conditions).checkPolicy("b", then); err != nil && ErrorOf(err).Code.Status >= 500 {
			t.Error(err)
		}
	})
}

func FuzzForm(f *testing.F) {
	const part = "--b\r\nContent-Disposition: form-data; name="
	f.Add(part + "key\r\n\r\n${filename}\r\n" + part + "file; filename=a\r\n\r\nmeow\r\n--b--\r\n")
	f.Fuzz(func(t *testing.T, body string) {
		r := httptest.NewRequest("POST", "/photos", strings.NewReader(body))
		r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		q, err := Parse(httptest.NewRecorder(), r, "")
		if err != nil {
			return
		}
		_, _ = q.ParseSignature(then)
		_ = q.admitForm()
		if file, _ := io.ReadAll(q.form); !strings.Contains(body, string(file)) {
			t.Errorf("the file has %q", file)
		}
	})
}
