package login

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// Sources says where the credentials of a client are. The command line and the library find them in the same way.
type Sources struct {
	Addr string // as for rpc.Dial

	// The values of --cert, --token and --ca, or "". If a certificate or a token is given, those in the environment are
	// ignored.
	Cert, Token, CA string

	Getenv   func(string) string
	ReadFile func(flag, path string) ([]byte, error) // flag is "--cert", "--token" or "--ca"
}

// Credentials reads the certificate or the token, or else finds the saved login.
func (s Sources) Credentials() (c Credentials, err error) {
	cert, token, ca := s.Cert, s.Token, cmp.Or(s.CA, s.Getenv("TARN_CA"))
	if cert == "" && token == "" {
		cert = s.Getenv("TARN_CERT")
		token = s.Getenv("TARN_TOKEN")
	}
	for _, path := range []string{cert, ca} {
		if absolute, err := filepath.Abs(path); err == nil && path != "" { // a mount leaves its working directory
			c.Files = append(c.Files, absolute)
		}
	}

	switch file, isLoggedIn := Find(s.Getenv, s.Addr); {
	case cert != "" && token != "":
		err = fault.Errorf(fault.InvalidArgument, "both a certificate and a token are set; only one can be used").
			WithHint("use either --cert, or --token and --ca")
	case cert != "":
		c.Certificate, err = s.readCertificate(cert, ca)
	case token != "":
		c.Token, c.CA, err = s.readToken(token, ca)
	case isLoggedIn:
		c.Saved = &Cluster{Addr: s.Addr, File: file}
		if ca != "" {
			c.Saved.CA, err = s.ReadFile("--ca", ca)
		}
	case s.CA != "":
		err = fault.Errorf(fault.InvalidArgument, "--ca verifies the cluster, but does not authenticate the client").
			WithHint("add --token, or use --cert, or run tarn login")
	}
	return c, err
}

func (s Sources) readCertificate(cert, ca string) ([]byte, error) {
	pem, err := s.ReadFile("--cert", cert)
	if err != nil || ca == "" {
		return pem, err
	}
	more, err := s.ReadFile("--ca", ca)
	return append(append(pem, '\n'), more...), err
}

func (s Sources) readToken(token, ca string) (text string, pem []byte, err error) {
	if ca == "" {
		return "", nil, fault.Errorf(fault.InvalidArgument,
			"a token needs --ca, so that it is never sent to an unverified server").
			WithHint("--ca FILE, or TARN_CA: the output of \"tarn cluster ca\"")
	}
	pem, err = s.ReadFile("--ca", ca)
	if err != nil {
		return "", nil, err
	}
	text, err = s.TokenText(token)
	return text, pem, err
}

// TokenText returns a token that is given as text or as @FILE.
func (s Sources) TokenText(given string) (string, error) {
	path, isFile := strings.CutPrefix(given, "@")
	if !isFile {
		return given, nil
	}
	text, err := s.ReadFile("--token", path)
	return strings.TrimSpace(string(text)), err
}
