package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/share"
)

// Config has the dependencies of the registry's server. All fields are required.
type Config struct {
	Catalog      *replica.Catalog
	Authenticate func(*http.Request) (context.Context, error) // returns a context with the caller
	Refused      func(context.Context, error)                 // audits a missing privilege
}

// handler answers a call with a value for JSON.
type handler func(*call) (any, error)

var routes = map[string]handler{
	"GET /{$}":           constant(struct{}{}),
	"GET /contexts":      constant([]string{"."}),
	"GET /schemas/types": constant([]string{decode.JSONSchema, decode.ProtobufSchema, decode.AvroSchema}),

	"GET /schemas":                   (*call).listSchemas,
	"GET /schemas/ids/{id}":          (*call).getSchema,
	"GET /schemas/ids/{id}/schema":   textOf((*call).getSchema),
	"GET /schemas/ids/{id}/subjects": (*call).subjectsOfSchema,
	"GET /schemas/ids/{id}/versions": (*call).versionsOfSchema,

	"GET /subjects":                                           (*call).listSubjects,
	"POST /subjects/{subject}":                                (*call).lookup,
	"DELETE /subjects/{subject}":                              (*call).deleteSubject,
	"GET /subjects/{subject}/versions":                        (*call).listVersions,
	"POST /subjects/{subject}/versions":                       (*call).register,
	"GET /subjects/{subject}/versions/{version}":              (*call).getVersion,
	"DELETE /subjects/{subject}/versions/{version}":           (*call).deleteVersion,
	"GET /subjects/{subject}/versions/{version}/schema":       textOf((*call).getVersion),
	"GET /subjects/{subject}/versions/{version}/referencedby": (*call).referencedBy,

	"POST /compatibility/subjects/{subject}/versions":           (*call).testCompatibility,
	"POST /compatibility/subjects/{subject}/versions/{version}": (*call).testCompatibility,

	"GET /config":              compatibility.get,
	"PUT /config":              compatibility.put,
	"DELETE /config":           compatibility.reset,
	"GET /config/{subject}":    compatibility.get,
	"PUT /config/{subject}":    compatibility.put,
	"DELETE /config/{subject}": compatibility.reset,
	"GET /mode":                mode.get,
	"PUT /mode":                mode.put,
	"GET /mode/{subject}":      mode.get,
	"PUT /mode/{subject}":      mode.put,
	"DELETE /mode/{subject}":   mode.reset,

	"/": func(c *call) (any, error) {
		return nil, errorf(http.StatusNotFound, "%s %.100q is not supported", c.Method, c.URL.Path)
	},
}

func constant(value any) handler { return func(*call) (any, error) { return value, nil } }

type server struct {
	Config
	uploads *share.Pool // requests whose body is in memory
	parsing *share.Pool // requests that parse schemas or change the registry: one, and one of another user
}

// Limits of requests with a body.
const (
	maxBodyBytes = 2 * subjects.MaxSchemaBytes // the schema is escaped
	maxUploads   = 16
	uploadTime   = 10 * time.Second
)

// NewHandler returns the REST API, whose paths begin at /. It is safe for concurrent use.
func NewHandler(cfg Config) http.Handler {
	s := &server{cfg, share.NewPool(share.WithReserve(maxUploads)), share.NewPool(share.WithReserve(1))}
	mux := http.NewServeMux()
	for pattern, h := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			result, err := s.serve(w, r, h)
			Respond(w, result, err)
		})
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.URL.Path) > 1 && r.URL.RawPath == "" { // some clients request /subjects/
			r.URL.Path = strings.TrimSuffix(r.URL.Path, "/")
		}
		mux.ServeHTTP(w, r)
	})
}

// call is a request with the catalog state in which it is answered.
type call struct {
	*http.Request
	ctx     context.Context
	catalog *replica.Catalog
	body    []byte
	view    *catalog.State
	state   *subjects.State
	who     rights.Subject

	imported map[string]bool // see mayReadOther
}

func (s *server) serve(w http.ResponseWriter, r *http.Request, h handler) (any, error) {
	ctx, err := s.Authenticate(r)
	if err != nil {
		return nil, err
	}
	c := &call{Request: r, ctx: ctx, catalog: s.Catalog}
	user := access.Caller(ctx, s.Catalog.View()).User
	if r.Method == http.MethodPost || r.Method == http.MethodPut {
		slot, err := s.uploads.Wait(ctx, user, 1)
		if err != nil {
			return nil, err
		}
		defer slot.Close()
		c.body, err = readBody(w, r)
		if err != nil {
			return nil, err
		}
	}
	if r.Method != http.MethodGet || r.URL.Query().Has("format") {
		slot, err := s.parsing.Wait(ctx, user, 1)
		if err != nil {
			return nil, err
		}
		defer slot.Close()
	}

	result, err := c.run(h)
	if fault.IsCode(err, fault.PermissionDenied) {
		s.Refused(ctx, err)
	}
	return result, err
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(uploadTime)) // a closed connection fails the read
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, errorf(schemaTooLarge, "the request has more than %d bytes", maxBodyBytes)
	}
	if err != nil {
		return nil, errorf(http.StatusBadRequest, "reading the request: %v", err)
	}
	_ = control.SetReadDeadline(time.Time{})
	return body, nil
}

// run calls a handler with the newest catalog state, and again if another node has changed the registry meanwhile.
func (c *call) run(h handler) (result any, _ error) {
	var failure error // of the previous attempt
	err := conflict.Statement.Retry(c.ctx, func(ctx context.Context) error {
		view, err := c.catalog.Read(ctx)
		if err != nil {
			return conflict.Final(err)
		}
		if failure != nil && c.state.Revision == view.Registry.Revision { // the conflict has another cause
			return conflict.Final(failure)
		}

		c.view = view
		c.state = view.Registry
		c.who = access.Caller(ctx, view)
		c.imported = nil
		result, failure = h(c)
		return failure
	})
	return result, err
}

// commit applies an edit, unless the registry has changed since the call has read it.
func (c *call) commit(e subjects.Edit, action, detail string) error {
	e.Revision = c.state.Revision
	_, err := c.catalog.Change(c.ctx, catalog.Command{Change: &catalog.EditRegistry{
		Edit:   e,
		Action: action,
		Detail: detail,
	}})
	return err
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.URL.Query().Get(name), "true") }

// page applies the parameters offset and limit to a list. The result is not nil.
func page[T any](c *call, all []T) []T {
	offset, _ := strconv.Atoi(c.URL.Query().Get("offset"))
	all = all[min(max(offset, 0), len(all)):]
	if limit, err := strconv.Atoi(c.URL.Query().Get("limit")); err == nil && limit >= 0 {
		all = all[:min(limit, len(all))]
	}
	return append([]T{}, all...)
}

// Respond writes a result as JSON, or an error in Confluent's form.
func Respond(w http.ResponseWriter, result any, err error) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err != nil {
		e := apiErrorOf(err)
		if e.status() == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", `Basic realm="tarn"`)
		}
		w.WriteHeader(e.status())
		result = e
	}

	switch result := result.(type) {
	case plainText:
		fmt.Fprint(w, result)
	case []schemaBody:
		writeList(w, result)
	default:
		_ = json.NewEncoder(w).Encode(result) // the client has gone
	}
}

// writeList encodes one schema at a time, because the whole list may be large.
func writeList(w io.Writer, bodies []schemaBody) {
	fmt.Fprint(w, "[")
	for i, body := range bodies {
		if i > 0 {
			fmt.Fprint(w, ",")
		}
		if json.NewEncoder(w).Encode(body) != nil {
			return
		}
	}
	fmt.Fprint(w, "]")
}
