package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// settings make the text of a value the same in the copy and in the log, whatever the role and the database set.
var settings = map[string]string{
	"client_encoding":                     "UTF8",
	"DateStyle":                           "ISO",
	"IntervalStyle":                       "postgres",
	"TimeZone":                            "UTC",
	"extra_float_digits":                  "3",
	"bytea_output":                        "hex",
	"lc_monetary":                         "C",
	"search_path":                         "pg_catalog",
	"standard_conforming_strings":         "on",
	"jit":                                 "off",
	"row_security":                        "off", // an error instead of missing rows
	"statement_timeout":                   "0",
	"idle_in_transaction_session_timeout": "0",
	"idle_session_timeout":                "0",
	"default_transaction_read_only":       "off",
}

type source struct {
	cdc.Options
	config *pgx.ConnConfig
	pool   *pgxpool.Pool

	version    int // major
	encoding   string
	timelineID int32 // 0 before Resume

	namesMu sync.Mutex
	names   *transcoder // for the names of tables
}

// unsupportedParameters are those of libpq that pgx would send to the server as settings, which refuses them.
var unsupportedParameters = []string{
	"fallback_application_name", "gssdelegation", "gssencmode", "gsslib", "hostaddr", "keepalives", "keepalives_count",
	"keepalives_idle", "keepalives_interval", "load_balance_hosts", "oauth_client_id", "oauth_client_secret",
	"oauth_issuer", "oauth_scope", "requirepeer", "requiressl", "scram_client_key", "scram_server_key",
	"ssl_max_protocol_version", "ssl_min_protocol_version", "sslcompression", "sslcrl", "sslcrldir", "sslkeylogfile",
}

// Connect returns the source at a URL such as postgres://ana@db1/shop?sslmode=verify-full. It honors libpq's
// environment variables and password file.
func Connect(ctx context.Context, o cdc.Options) (cdc.Source, error) {
	config, err := pgxpool.ParseConfig(o.URL)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err).
			WithHint("percent-encode special characters in the password")
	}
	config.MaxConns = 3
	c := config.ConnConfig
	for _, name := range unsupportedParameters {
		if _, isSet := c.RuntimeParams[name]; isSet {
			return nil, fault.Errorf(fault.InvalidArgument, "the connection parameter %s is not supported", name).
				WithHint("remove it from the URL or the service file")
		}
	}
	maps.Copy(c.RuntimeParams, settings)
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "tarn-sync"
	}
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = 10 * time.Second
	}

	first, err := pgconn.ConnectConfig(ctx, &c.Config)
	if err != nil {
		return nil, classify(err)
	}
	defer disconnect(first)
	s := &source{Options: o, config: c, encoding: first.ParameterStatus("server_encoding")}
	_, _ = fmt.Sscanf(first.ParameterStatus("server_version"), "%d", &s.version) // Check rejects old servers
	if s.version >= hasTransactionTimeout {
		c.RuntimeParams["transaction_timeout"] = "0"
	}
	s.pool, err = pgxpool.NewWithConfig(ctx, config)
	s.names = s.newTranscoder()
	return s, classify(err)
}

func (s *source) Close() { s.pool.Close() }

func (s *source) connectForReplication(ctx context.Context) (*pgconn.PgConn, error) {
	config := s.config.Config.Copy()
	config.RuntimeParams["replication"] = "database"
	config.RuntimeParams["client_encoding"] = s.encoding // see transcoder
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, classify(err)
	}
	if err := s.checkTimeline(ctx, conn); err != nil {
		disconnect(conn)
		return nil, classify(err)
	}
	return conn, nil
}

// disconnect does not wait for an unresponsive server.
func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}

func (s *source) Identity(ctx context.Context) (identity string, _ error) {
	err := s.pool.QueryRow(ctx, `SELECT format('postgres %s %s', system_identifier, d.oid) FROM pg_control_system(), `+
		`pg_database d WHERE datname = current_database()`).Scan(&identity)
	return identity, classify(err)
}

func (*source) Includes(a, b string) bool { return parseLSN(a) >= parseLSN(b) }

// parseLSN takes a position that this package has returned.
func parseLSN(position string) pglogrepl.LSN {
	lsn, _ := pglogrepl.ParseLSN(position)
	return lsn
}

// SQLSTATE codes.
const (
	invalidCatalogName      = "3D000"
	insufficientPrivilege   = "42501"
	undefinedTable          = "42P01"
	undefinedColumn         = "42703"
	undefinedObject         = "42704"
	objectInUse             = "55006"
	invalidByteSequence     = "22021"
	untranslatableCharacter = "22P05"
)

func stateOf(err error) string {
	if e, is := errors.AsType[*pgconn.PgError](err); is {
		return e.Code
	}
	return ""
}

// classify gives an error the fault code that says whether a retry can succeed.
func classify(err error) error {
	_, isTable := errors.AsType[*cdc.TableError](err)
	_, hasCode := errors.AsType[*fault.Error](err)
	code := fault.Unavailable
	switch state := stateOf(err); {
	case err == nil || isTable || hasCode:
		return err
	case strings.HasPrefix(state, "28"):
		code = fault.Unauthenticated
	case state == insufficientPrivilege:
		code = fault.PermissionDenied
	case state == invalidCatalogName:
		code = fault.InvalidArgument
	}
	if _, isConnect := errors.AsType[*pgconn.ConnectError](err); isConnect {
		// it has a line for each attempt, with and without TLS
		text := err.Error()
		failure := fault.Errorf(code, "cannot connect to PostgreSQL: %s",
			strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])).
			WithHint("check the URL and the server")
		return fault.Storable(failure)
	}
	return fault.Errorf(code, "PostgreSQL: %w", err)
}
