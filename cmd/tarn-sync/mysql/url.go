package mysql

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// address is a parsed URL.
type address struct {
	host, user, password string
	database             string      // "": all databases
	tls                  *tls.Config // nil: no TLS
	isTLSOptional        bool
}

// parameters have the names and meanings of the mysql client's options.
var parameters = []string{"ssl-mode", "ssl-ca", "ssl-cert", "ssl-key"}

func parseURL(text string) (*address, error) {
	const form = "mysql://USER@HOST:PORT/DATABASE?ssl-mode=VERIFY_IDENTITY, with special characters percent-encoded"
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User.Username() == "" { // the error may have the password
		return nil, fault.Errorf(fault.InvalidArgument, "the source is not a valid URL with a user and a host").
			WithHint(form)
	}
	password, _ := u.User.Password()
	a := &address{
		host: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "3306")), database: strings.TrimPrefix(u.Path, "/"),
		user: u.User.Username(), password: cmp.Or(password, os.Getenv("MYSQL_PWD")),
	}
	values, err := url.ParseQuery(u.RawQuery)
	for name := range values {
		if !slices.Contains(parameters, name) {
			err = fmt.Errorf("unknown parameter %q; valid parameters: %s", name, strings.Join(parameters, ", "))
		}
	}
	if err == nil {
		err = a.configureTLS(u.Hostname(), values)
	}
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the source's URL: %w", err).WithHint(form)
	}
	return a, nil
}

func (a *address) configureTLS(host string, values url.Values) (err error) {
	mode := strings.ToUpper(values.Get("ssl-mode"))
	config := &tls.Config{ServerName: host, InsecureSkipVerify: mode != "VERIFY_IDENTITY"}
	if values.Has("ssl-ca") {
		mode = cmp.Or(mode, "VERIFY_CA")
		if !strings.HasPrefix(mode, "VERIFY_") {
			return errors.New("ssl-ca needs the ssl-mode VERIFY_CA or VERIFY_IDENTITY")
		}
		config.RootCAs, err = readAuthorities(values.Get("ssl-ca"))
		if err != nil {
			return err
		}
	}
	if values.Has("ssl-cert") || values.Has("ssl-key") {
		certificate, err := tls.LoadX509KeyPair(values.Get("ssl-cert"), values.Get("ssl-key"))
		if err != nil {
			return fmt.Errorf("ssl-cert and ssl-key: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}

	switch mode {
	case "DISABLED":
		if config.Certificates != nil {
			return errors.New("ssl-cert needs TLS, but ssl-mode is DISABLED")
		}
		return nil
	case "", "PREFERRED":
		a.isTLSOptional = true
	case "VERIFY_CA":
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyChain(state.PeerCertificates, config.RootCAs)
		}
	case "REQUIRED", "VERIFY_IDENTITY":
	default:
		return fmt.Errorf("ssl-mode is %q, but must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY",
			mode)
	}
	a.tls = config
	return nil
}

func readAuthorities(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	pool := x509.NewCertPool()
	if err == nil && !pool.AppendCertsFromPEM(pem) {
		err = fmt.Errorf("%s has no certificate", path)
	}
	return pool, err
}

// verifyChain accepts any host name.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	return err
}
