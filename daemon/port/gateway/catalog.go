package gateway

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/naming"
)

// This file is the REST catalog of Apache Iceberg. Source: its rest-catalog-open-api.yaml, version 1.10.

type object = map[string]any

// call is a request to the Iceberg REST catalog.
type call struct {
	reader
	*http.Request
	namespace, table string
}

// route is an operation of the REST catalog. A route without a handler is reported as unsupported, by name.
type route struct {
	name, method, path string
	serve              func(call) (object, error)
}

const (
	namespacePath = "namespaces/{namespace}"
	tablePath     = namespacePath + "/tables/{table}"
)

var routes = []route{
	{"listNamespaces", "GET", "namespaces", call.listNamespaces},
	{"loadNamespaceMetadata", "GET", namespacePath, call.loadNamespace},
	{"namespaceExists", "HEAD", namespacePath, call.loadNamespace},
	{"listTables", "GET", namespacePath + "/tables", call.listTables},
	{"loadTable", "GET", tablePath, call.loadTable},
	{"tableExists", "HEAD", tablePath, call.tableExists},
	{"loadCredentials", "GET", tablePath + "/credentials", call.loadCredentials},

	{"createNamespace", "POST", "namespaces", call.createNamespace},
	{"dropNamespace", "DELETE", namespacePath, call.dropNamespace},
	{"updateProperties", "POST", namespacePath + "/properties", call.updateProperties},
	{"createTable", "POST", namespacePath + "/tables", call.createTable},
	{"updateTable", "POST", tablePath, call.updateTable},
	{"dropTable", "DELETE", tablePath, call.dropTable},
	{"renameTable", "POST", "tables/rename", call.renameTable},
	{"commitTransaction", "POST", "transactions/commit", call.commitTransaction},

	{"registerTable", "POST", namespacePath + "/register", nil},
	{"reportMetrics", "POST", tablePath + "/metrics", nil},
	{"planTableScan", "POST", tablePath + "/plan", nil},
	{"listViews", "GET", namespacePath + "/views", nil},
	{"createView", "POST", namespacePath + "/views", nil},
}

// serveCatalog answers a request below /v1/.
func (g *Gateway) serveCatalog(r *request) (err error) {
	path := strings.TrimPrefix(r.URL.EscapedPath(), "/v1/")
	if r.Method == http.MethodPost && path == "oauth/tokens" {
		return g.login(r)
	}
	r.user, err = g.catalogUser(r.Request)
	if err == nil {
		err = g.admit(r)
	}
	if err != nil {
		return err
	}

	c := call{reader: g.readerFor(r.user), Request: r.Request}
	found := c.route(path)
	if found.serve == nil {
		return fault.Errorf(fault.Unsupported, "Tarn does not support %s in its Iceberg catalog", found.name)
	}
	answer, err := found.serve(c)
	switch {
	case err != nil:
		return err
	case r.Method == http.MethodHead || answer == nil:
		r.w.WriteHeader(http.StatusNoContent)
	default:
		writeJSON(r.w, http.StatusOK, answer)
	}
	return nil
}

// route returns the operation for a path, and stores the namespace and table named in the path.
func (c *call) route(path string) route {
	if c.Method == http.MethodGet && path == "config" {
		return route{serve: call.config}
	}
	steps := strings.Split(strings.Trim(path, "/"), "/")
	for i, name := range map[int]*string{1: &c.namespace, 3: &c.table} {
		if i < len(steps) && steps[0] == "namespaces" {
			*name, _ = url.QueryUnescape(steps[i]) // Iceberg's Java client writes a space as +
			steps[i] = strings.Split(tablePath, "/")[i]
		}
	}
	c.namespace = schemaOf(c.namespace)
	for _, r := range routes {
		if r.method == c.Method && r.path == strings.Join(steps, "/") {
			return r
		}
	}
	return route{name: fmt.Sprintf("%s /v1/%.200s", c.Method, path)}
}

// config answers the catalog's configuration request with the supported endpoints, the only ones that clients call.
func (c call) config() (object, error) {
	var endpoints []string
	for _, r := range routes {
		if r.serve != nil {
			endpoints = append(endpoints, r.method+" /v1/{prefix}/"+r.path)
		}
	}
	return object{"defaults": c.whereS3(), "overrides": object{}, "endpoints": endpoints}, nil
}

// whereS3 returns the Iceberg client properties (endpoint, region, path style) for reaching the gateway's S3 bucket.
func (c call) whereS3() map[string]string {
	return map[string]string{
		"s3.endpoint":          c.endpoint(c.Request),
		"s3.path-style-access": "true",
		"s3.region":            s3.Region,
		"client.region":        s3.Region,
	}
}

// namespaces returns the names of the tables in each namespace.
func (c call) namespaces() (map[string][]string, error) {
	list, err := c.list(c.Context())
	all := map[string][]string{wire.DefaultSchema: nil}
	for _, name := range list.Schemas {
		all[name] = nil
	}
	for _, name := range list.BucketSchemas {
		delete(all, name)
	}
	for _, info := range list.Tables {
		in, name := wire.SplitName(info.Name)
		if in == "" {
			in = wire.DefaultSchema
		}
		all[in] = append(all[in], name)
	}
	for _, name := range slices.Collect(maps.Keys(all)) {
		for parent := parentOf(name); parent != ""; parent = parentOf(parent) {
			if _, exists := all[parent]; !exists {
				all[parent] = nil
			}
		}
	}
	return all, err
}

func (c call) listTables() (object, error) {
	all, err := c.namespaces()
	names, exists := all[c.namespace]
	if err == nil && !exists {
		err = noSuchNamespace(c.namespace)
	}
	return c.page("identifiers", names, func(name string) any {
		return object{"namespace": levelsOf(c.namespace), "name": name}
	}), err
}

// page returns one page of a namespace or table listing in the Iceberg REST format. The page token is the previous
// page's last name.
func (c call) page(field string, names []string, show func(string) any) object {
	query := c.URL.Query()
	slices.Sort(names)
	names = slices.DeleteFunc(names, func(name string) bool { return name <= query.Get("pageToken") })
	answer := object{}
	if size, _ := strconv.Atoi(query.Get("pageSize")); 0 < size && size < len(names) && query.Has("pageToken") {
		names = names[:size]
		answer["next-page-token"] = names[size-1]
	}

	shown := make([]any, len(names))
	for i, name := range names {
		shown[i] = show(name)
	}
	answer[field] = shown
	return answer
}

// theTable returns the requested table, including its latest commit.
func (c call) theTable() (*iceberg.Table, error) {
	return c.explainMissing(c.newest(c.Context(), wire.GetLedger{Name: c.tableName()}))
}

// explainMissing converts the error for a name that is not a table.
func (c call) explainMissing(t *iceberg.Table, err error) (*iceberg.Table, error) {
	switch {
	case fault.IsCode(err, fault.TableNotFound):
		return nil, c.noSuchTable(err)
	case fault.IsCode(err, fault.Unsupported):
		return nil, &catalogError{
			http.StatusNotFound, "NoSuchTableException",
			fault.FromError(err).Message + "; the Iceberg catalog does not expose views",
		}
	}
	return t, err
}

func (c call) tableName() string { return naming.JoinName(c.namespace, c.table) }

func (c call) noSuchTable(cause error) error {
	return &catalogError{
		http.StatusNotFound, "NoSuchTableException",
		fmt.Sprintf("Table does not exist: %.300s.%.300s (%s)",
			dotted(c.namespace), c.table, fault.FromError(cause).Message),
	}
}

func (c call) tableExists() (object, error) {
	_, err := c.theTable()
	return nil, err
}

func (c call) loadTable() (object, error) {
	t, err := c.explainMissing(c.current(c.Context(), wire.GetLedger{Name: c.tableName()}))
	if err != nil {
		return nil, err
	}
	return c.describe(t)
}

// describe returns the LoadTableResult of a table.
func (c call) describe(t *iceberg.Table) (object, error) {
	name, metadata, err := t.Metadata(t.Newest(), false)
	if err != nil {
		return nil, err
	}
	c.bodies.put(metadataKey(t, name), newBody(metadata), c.cfg.now()) // ClickHouse reads it again
	isAfterWrite := c.Method == http.MethodPost                        // an error would put the commit in doubt
	if _, err := c.keepSnapshot(c.Context(), t, t.Newest()); err != nil && !isAfterWrite {
		return nil, err
	}
	if c.URL.Query().Get("snapshots") == "refs" {
		_, metadata, _ = t.Metadata(t.Newest(), true) // the version is kept
	}

	answer, err := c.withCredentials(t, metadata)
	answer["metadata-location"] = t.Location() + "/" + name
	return answer, err
}

func (c call) withCredentials(t *iceberg.Table, metadata []byte) (object, error) {
	keys, err := c.vend(t)
	return object{
		"metadata":            json.RawMessage(metadata),
		"config":              keys,
		"storage-credentials": c.storageCredentials(t, keys),
	}, err
}

func (c call) loadCredentials() (object, error) {
	t, err := c.theTable()
	if err != nil {
		return nil, err
	}
	keys, err := c.vend(t)
	return object{"storage-credentials": c.storageCredentials(t, keys)}, err
}

// storageCredentials returns Iceberg's storage-credentials list: a table's temporary S3 keys plus the endpoint. The
// table's config must not contain the endpoint, because ClickHouse then doubles the path.
func (c call) storageCredentials(t *iceberg.Table, keys map[string]string) []object {
	all := c.whereS3()
	maps.Copy(all, keys)
	return []object{{"prefix": t.Location() + "/", "config": all}}
}

func writeJSON(w http.ResponseWriter, status int, answer object) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store") // responses contain credentials
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer) // the client may have left
}
