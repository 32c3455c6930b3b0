package auth

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// s3Cluster has a root, and a token for each role with the role's name. That of the writer expires after two hours.
type s3Cluster struct {
	State
	texts, ids map[Role]string
}

func newS3Cluster(t testing.TB) s3Cluster {
	t.Helper()
	c := s3Cluster{newState(t), map[Role]string{}, map[Role]string{}}
	c.S3Root = bytes.Repeat([]byte{7}, s3RootSize)
	for role, life := range map[Role]time.Duration{Reader: 0, Writer: 2 * time.Hour, Admin: 0, Gateway: 0} {
		text, token, err := NewAccessToken(noon, rand.Reader, string(role), role, life)
		if err == nil {
			c.State, err = c.WithToken(noon, token)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.texts[role] = text
		c.ids[role] = token.ID
	}
	return c
}

func (c s3Cluster) key(t testing.TB, of Role) wire.AccessKey {
	t.Helper()
	key, err := c.AccessKey(noon, Principal{Role: Admin}, string(of))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func (c s3Cluster) session(t testing.TB, of Role, table string) wire.Session {
	t.Helper()
	session, err := c.NewSession(noon, wire.NewSession{
		User:  c.ids[of],
		Table: table,
		Login: wire.Claim{Bearer: c.texts[of]},
	})
	if err != nil {
		t.Fatal(err)
	}
	return session
}

var today = wire.Scope{Date: "20260301", Region: "tarn", Service: "s3"}

// TestSigningKey has the example of the documentation of AWS.
func TestSigningKey(t *testing.T) {
	then := time.Date(2012, 2, 15, 0, 0, 0, 0, time.UTC)
	user := withSigningKey(then, wire.User{}, "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", wire.Scope{
		Date:    "20120215",
		Region:  "us-east-1",
		Service: "iam",
	})
	got := hex.EncodeToString(user.SigningKey)
	if got != "f4780e2d9f65fa895f9c67b32ce1baf0b0d8a43505a000a1a9e090d414db404d" {
		t.Errorf("signing key %s", got)
	}
}

func TestIdentify(t *testing.T) {
	c := newS3Cluster(t)
	key := c.key(t, Writer)
	vended := c.session(t, Writer, "7")
	login := c.session(t, Writer, "")
	valid := map[string]wire.Claim{
		"token":      {Bearer: c.texts[Writer]},
		"login":      {Bearer: login.Token},
		"secret":     {KeyID: key.ID, Secret: key.Secret},
		"signature":  {KeyID: key.ID, Scope: today},
		"vended key": {KeyID: vended.Key.ID, Session: vended.Token, Scope: today},
	}
	revoked, err := c.WithoutToken("writer")
	if err != nil {
		t.Fatal(err)
	}
	for name, claim := range valid {
		user := c.Identify(noon, claim)
		if user.Name != "writer" || user.Refusal != "" || (user.Table == "7") != (claim.Session != "") {
			t.Errorf("%s: %+v", name, user)
		}
		for when, user := range map[string]wire.User{
			"revoked": revoked.Identify(noon, claim),
			"expired": c.Identify(noon.Add(2*time.Hour), claim),
		} {
			if user.Refusal == "" || user.ID != "" || user.SigningKey != nil {
				t.Errorf("%s, %s: %+v", name, when, user)
			}
		}
	}
	if user := c.Identify(noon.Add(time.Hour), valid["vended key"]); !user.Expired {
		t.Errorf("a vended key after an hour: %+v", user)
	}
	if bytes.Equal(c.Identify(noon, valid["signature"]).SigningKey, c.Identify(noon, valid["vended key"]).SigningKey) {
		t.Error("a vended key signs like the key for all tables")
	}

	for name, claim := range map[string]wire.Claim{
		"nothing":                   {},
		"no secret":                 {KeyID: key.ID},
		"wrong secret":              {KeyID: key.ID, Secret: c.key(t, Reader).Secret},
		"vended secret alone":       {KeyID: key.ID, Secret: vended.Key.Secret},
		"session token as a bearer": {Bearer: vended.Token},
		"login as a session token":  {KeyID: key.ID, Session: login.Token, Scope: today},
		"session of another key":    {KeyID: c.key(t, Admin).ID, Session: vended.Token, Scope: today},
		"session for another table": {
			KeyID:   key.ID,
			Session: strings.Replace(vended.Token, ".7.", ".8.", 1),
			Scope:   today,
		},
		"session without its table": {Bearer: strings.Replace(vended.Token, ".7.", "..", 1)},
		"token of a gateway":        {Bearer: c.texts[Gateway]},
		"key for a day in two weeks": {
			KeyID: key.ID,
			Scope: wire.Scope{Date: "20260315", Region: "tarn", Service: "s3"},
		},
	} {
		if user := c.Identify(noon, claim); user.Refusal == "" || user.ID != "" || user.SigningKey != nil {
			t.Errorf("%s: %+v", name, user)
		}
	}
}

func FuzzIdentify(f *testing.F) {
	c := newS3Cluster(f)
	f.Add("tarn_session_a.1.2.x", keyID(c.ids[Reader]), "secret", "tarn_session_...")
	f.Fuzz(func(t *testing.T, bearer, id, secret, session string) {
		user := c.Identify(noon, wire.Claim{Bearer: bearer, KeyID: id, Secret: secret, Session: session})
		if user.Refusal == "" {
			t.Errorf("accepted as %+v", user)
		}
	})
}

func TestWhoGetsAKey(t *testing.T) {
	c := newS3Cluster(t)
	writer := Principal{Name: "writer", Role: Writer, Via: ViaToken, ID: c.ids[Writer]}
	if own, err := c.AccessKey(noon, writer, ""); err != nil || own != c.key(t, Writer) {
		t.Errorf("own key: %v, %v", own, err)
	}
	_, err := c.AccessKey(noon, writer, "reader")
	wantError(t, err, fault.PermissionDenied, "admin")
	_, err = c.AccessKey(noon, Principal{Name: "admin", Role: Reader, Via: ViaCertificate}, "admin")
	wantError(t, err, fault.PermissionDenied)
	_, err = c.AccessKey(noon, Principal{Role: Admin}, "gateway")
	wantError(t, err, fault.InvalidArgument, "may not read")

	if c.WithoutKeys().S3Root != nil || !bytes.Equal(c.WithoutKeys().WithKeysOf(c.State).S3Root, c.S3Root) {
		t.Error("the root does not leave and come back with the other keys")
	}
	if next, err := c.WithS3Root(make([]byte, s3RootSize)); err != nil || !bytes.Equal(next.S3Root, c.S3Root) {
		t.Errorf("a second root replaces the first, or fails: %v", err)
	}
}

// TestGatewayRole: a gateway reads nothing in its own name, and for a user it only reads.
func TestGatewayRole(t *testing.T) {
	c := newS3Cluster(t)
	lake := newLake(t, c.State, true).dial(c.State, nil)
	call := func(by, user Role, action string) (string, error) {
		ctx := as(c.texts[by])
		if user != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, transport.ForHeader, c.ids[user])
		}
		return callAction(ctx, lake, action)
	}

	c.ids[transport.Anonymous] = transport.Anonymous
	if _, err := call(Gateway, "", wire.ActionIdentify.Name); err != nil {
		t.Error(err)
	}
	if who, err := call(Gateway, Admin, wire.ActionLedger.Name); err != nil || who != "admin reader gateway" {
		t.Errorf("for the admin: %q, %v", who, err)
	}
	for _, refused := range []struct {
		by, user Role
		action   string
	}{
		{Gateway, "", wire.ActionLedger.Name},
		{Gateway, "", wire.ActionAccessKey.Name},
		{Gateway, Admin, wire.ActionDropTable.Name},
		{Gateway, Admin, wire.ActionIdentify.Name},
		{Gateway, transport.Anonymous, wire.ActionIdentify.Name},
		{Admin, transport.Anonymous, wire.ActionListObjects.Name},
		{Writer, "", wire.ActionGatewayLease.Name},
		{Writer, transport.Anonymous, wire.ActionListObjects.Name},
		{Writer, Reader, wire.ActionLedger.Name},
	} {
		if _, err := call(refused.by, refused.user, refused.action); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("%+v: %v", refused, err)
		}
	}
	_, err := callSchema(as(c.texts[Gateway]), lake)
	wantError(t, err, fault.PermissionDenied)

	for _, login := range []wire.Claim{{}, {KeyID: keyID(c.ids[Reader]), Scope: today}} {
		_, err = c.NewSession(noon, wire.NewSession{User: c.ids[Reader], Login: login})
		wantError(t, err, fault.Unauthenticated)
	}

	user, _ := c.actFor(noon, Principal{Role: Gateway}, c.ids[Reader])
	_, err = c.AccessKey(noon, user, "")
	wantError(t, err, fault.PermissionDenied, "gateway")
}
