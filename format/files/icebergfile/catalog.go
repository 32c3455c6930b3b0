package icebergfile

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// CatalogProperties are the properties of a REST catalog that LoadTable understands, with the names of PyIceberg and
// Java.
var CatalogProperties = []string{
	"warehouse", "token", "credential", "scope", "oauth2-server-uri",
	"s3.endpoint", "s3.region", "s3.access-key-id", "s3.secret-access-key", "s3.session-token", "s3.path-style-access",
}

// restCatalog is a client of an Iceberg REST catalog.
type restCatalog struct {
	fileStore
	uri    string    // ends with /v1/
	path   string    // the table's path below uri
	vended time.Time // when the table was last loaded
}

// credentialAge is the age at which vended credentials are renewed. They usually last an hour, and at least 15 minutes.
const credentialAge = 10 * time.Minute

// openRenewing opens a file of the table with valid credentials.
func (c *restCatalog) openRenewing(address string) (source.File, error) {
	if time.Since(c.vended) > credentialAge {
		if err := c.login(); err != nil {
			return nil, err
		}
		if _, err := c.load(); err != nil {
			return nil, err
		}
	}
	return c.open(address)
}

// loadedTable is the response to loadTable.
type loadedTable struct {
	Metadata    Metadata          `json:"metadata"`
	Config      map[string]string `json:"config"`
	Credentials []struct {
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

// LoadTable returns the current snapshot of a table of a REST catalog. name is NAMESPACE.TABLE. The table's files are
// on an S3 server or on this machine. The result is not safe for concurrent use.
func LoadTable(ctx context.Context, uri string, properties map[string]string, name string) (*source.Table, error) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "the Iceberg table name %q has no namespace", name).
			WithHint("write NAMESPACE.%s", name)
	}
	if !strings.HasPrefix(uri, "http://") && !strings.HasPrefix(uri, "https://") {
		return nil, fault.Errorf(fault.InvalidArgument,
			"the URL of an Iceberg catalog must begin with http:// or https://")
	}

	c := &restCatalog{
		fileStore: fileStore{ctx: ctx, properties: map[string]string{}},
		uri:       strings.TrimSuffix(strings.TrimRight(uri, "/"), "/v1") + "/v1/",
	}
	maps.Copy(c.properties, properties)
	if err := c.login(); err != nil {
		return nil, err
	}
	if err := c.configure(); err != nil {
		return nil, err
	}

	namespace := strings.ReplaceAll(name[:dot], ".", "\x1f")
	namespaces := strings.TrimPrefix(c.properties["prefix"]+"/namespaces/", "/")
	c.path = namespaces + url.PathEscape(namespace) + "/tables/" + url.PathEscape(name[dot+1:])
	c.path = strings.ReplaceAll(c.path, "+", "%2B") // servers read + as a space
	m, err := c.load()
	if err != nil {
		return nil, err
	}
	return Reader{Open: c.openRenewing}.Table(ctx, m)
}

// login exchanges the property credential for a token (RFC 6749, client credentials).
func (c *restCatalog) login() error {
	credential := c.properties["credential"]
	if credential == "" {
		return nil
	}
	id, secret, hasID := strings.Cut(credential, ":")
	if !hasID {
		id = ""
		secret = credential
	}

	form := url.Values{
		"grant_type":    {"client_credentials"},
		"client_id":     {id},
		"client_secret": {secret},
		"scope":         {cmp.Or(c.properties["scope"], "catalog")},
	}
	var answer struct {
		Token string `json:"access_token"`
	}
	delete(c.properties, "token")
	endpoint := cmp.Or(c.properties["oauth2-server-uri"], c.uri+"oauth/tokens")
	err := c.call(http.MethodPost, endpoint, form.Encode(), &answer)
	c.properties["token"] = answer.Token
	return err
}

func (c *restCatalog) configure() error {
	var config struct{ Defaults, Overrides map[string]string }
	query := ""
	if warehouse := c.properties["warehouse"]; warehouse != "" {
		query = "?warehouse=" + url.QueryEscape(warehouse)
	}
	if err := c.call(http.MethodGet, c.uri+"config"+query, "", &config); err != nil {
		return err
	}

	for name, value := range config.Defaults {
		c.properties[name] = cmp.Or(c.properties[name], value)
	}
	maps.Copy(c.properties, config.Overrides)
	return nil
}

// load returns the table's metadata, and keeps the vended credentials.
func (c *restCatalog) load() (Metadata, error) {
	var t loadedTable
	err := c.call(http.MethodGet, c.uri+c.path+"?snapshots=refs", "", &t)
	c.vended = time.Now()
	c.server = nil
	maps.Copy(c.properties, t.Config)
	for _, credential := range t.Credentials {
		maps.Copy(c.properties, credential.Config)
	}
	return t.Metadata, err
}

func (c *restCatalog) call(method, address, form string, answer any) error {
	ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form))
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "the Iceberg catalog: %w", err)
	}
	req.Header.Set("X-Iceberg-Access-Delegation", "vended-credentials")
	if form != "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if token := c.properties["token"]; token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return fault.Errorf(fault.BadInput, "the Iceberg catalog: %w", err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxMetadataBytes))
	if err != nil || res.StatusCode != http.StatusOK || json.Unmarshal(body, answer) != nil {
		var failure struct{ Error struct{ Message string } }
		_ = json.Unmarshal(body, &failure) // other bodies are shown as they are
		message := cmp.Or(failure.Error.Message, string(body))
		return fault.Errorf(fault.BadInput, "%s %s: %s: %.500s", method, address, res.Status, message).
			WithHint("check the table name, and the catalog properties warehouse, and token or credential")
	}
	return nil
}
