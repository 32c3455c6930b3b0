package bucket

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

func TestParse(t *testing.T) {
	for address, want := range map[string]bucketAddress{
		"s3://bucket/tarn":                                        {"bucket", "tarn", awsEndpoint, true, ""},
		"s3://bucket/a/tarn/?region=eu-west-1":                    {"bucket", "a/tarn", awsEndpoint, true, "eu-west-1"},
		"s3://bucket/tarn?endpoint=https://host:9000&region=eu-1": {"bucket", "tarn", "host:9000", true, "eu-1"},
		"s3://bucket/tarn?endpoint=http://[::1]:9000/":            {"bucket", "tarn", "[::1]:9000", false, ""},
	} {
		if got, err := parseAddress(address); err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", address, got, err, want)
		}
	}
}

// TestRefusedAddresses: the errors say what to write instead, and never repeat a secret.
func TestRefusedAddresses(t *testing.T) {
	for _, address := range []string{
		"s3://b/tarn", "s3://bucket", "s3://bucket/", "s3:///tarn", "/mnt/shelf", "s3://bucket/tarn?endpoint=host:9000",
		"s3://bucket/tarn?endpoint=ftp://host", "s3://bucket/tarn?endpoint=https://host/path",
		"s3://bucket/tarn?regoin=eu", "s3://id:hush@bucket/tarn", "s3://bucket/tarn?secret_key=hush",
		"s3://bucket/tarn?endpoint=https://id:hush@host", "s3://bucket/%zz?hush", "s3://bucket/tarn?%zz=hush",
	} {
		_, err := Open(t.Context(), address)
		if !fault.IsCode(err, fault.InvalidArgument) || strings.Contains(err.Error(), "hush") ||
			fault.FromError(err).Hint == "" {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// TestCredentials: they come from the environment, then from the file. Errors name what is wrong.
func TestCredentials(t *testing.T) {
	server := s3test.StartReal(t)
	file := filepath.Join(t.TempDir(), "credentials")
	text := "[backup]\naws_access_key_id = " + s3test.AccessKey + "\naws_secret_access_key = " + s3test.SecretKey + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1/") // there is no role

	check := func(what, address string, code fault.Code) {
		t.Helper()
		_, err := Open(t.Context(), address)
		if (code == "" && err != nil) || (code != "" && !fault.IsCode(err, code)) ||
			(err != nil && strings.Contains(err.Error(), s3test.SecretKey)) {
			t.Errorf("%s: %v; want code %q", what, err, code)
		}
	}
	address := server.Address("tarn")
	check("environment", address, "")
	check("no bucket", strings.Replace(address, "tests", "nothing", 1), fault.InvalidArgument)
	check("HTTPS to a server without it", strings.Replace(address, "http:", "https:", 1), fault.Unavailable)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	check("wrong secret", address, fault.PermissionDenied)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	check("no profile", address, fault.Unauthenticated)
	t.Setenv("AWS_PROFILE", "backup")
	check("file", address, "")
}

// TestRegion: the server names the region of the bucket if the address does not. A wrong one is an error with the right
// address.
func TestRegion(t *testing.T) {
	t.Setenv("VGW_REGION", "eu-north-1")
	server := s3test.StartReal(t)
	address, _, _ := strings.Cut(server.Address("tarn"), "?")
	address += "?endpoint=" + server.Endpoint
	if _, err := Open(t.Context(), address); err != nil {
		t.Error(err)
	}
	_, err := Open(t.Context(), address+"&region=us-east-1")
	if !fault.IsCode(err, fault.InvalidArgument) || fault.FromError(err).Hint != address+"&region=eu-north-1" {
		t.Errorf("a wrong region: %v", err)
	}
}
