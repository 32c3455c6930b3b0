package wire

import (
	"encoding/json"
	"strings"
)

// Statement is a SQL statement with its parameter values and session settings. In JSON it is a Flight ticket or
// command:
//
//	{"sql": "SELECT * FROM orders WHERE id = $1", "parameters": "/////3AAAAAQ…", "time_zone": "Europe/Berlin"}
//
// A statement without parameters may also be sent as plain SQL.
type Statement struct {
	SQL        string     `json:"sql,omitempty"`
	Parameters Parameters `json:"parameters,omitempty"`

	// TimeZone is the session's IANA time zone. It defaults to TimeZoneHeader, and then to UTC.
	TimeZone string `json:"time_zone,omitempty"`

	// DateOrder is the convert.DateOrder of the strings that a write of the PostgreSQL port assigns.
	DateOrder string `json:"date_order,omitempty"`

	// NoResultCache makes the query bypass the result cache, as after SET result_cache = off.
	NoResultCache bool `json:"no_result_cache,omitempty"`

	// NoPushdown makes DuckDB do all expressions, groups, sorts and joins of a statement. The nodes only filter.
	NoPushdown bool `json:"no_pushdown,omitempty"`

	// ExactDecimals refuses a statement in which an implicit cast to a decimal may round. The PostgreSQL port sets it.
	ExactDecimals bool `json:"exact_decimals,omitempty"`

	// ShortRows lets an INSERT without a column list omit the last columns, which get their defaults. The PostgreSQL
	// port sets it.
	ShortRows bool `json:"short_rows,omitempty"`

	// SchemaVersion, if set, makes the statement fail with StalePlan unless ActionSchemaVersion would still return this
	// version.
	SchemaVersion string `json:"schema_version,omitempty"`

	// Session says that the sender keeps settings between statements, and adopts those in TimeZoneKey and
	// ResultCacheKey. Otherwise SET is an error.
	Session bool `json:"session,omitempty"`

	// Repeat is the number of executions whose values are in Parameters; 0 means 1. All take effect or none. Outside a
	// transaction, only a plain INSERT … VALUES can be repeated. In one, so can UPDATE, DELETE, MERGE and any INSERT.
	Repeat int `json:"repeat,omitempty"`

	// IsLaterPart says that an INSERT has further rows of its transaction's previous write. It has the same now(), and
	// cannot update the rows of the earlier parts. The PostgreSQL port sets it.
	IsLaterPart bool `json:"is_later_part,omitempty"`

	// ID makes a write take effect only once, however often it is sent. It defaults to StatementHeader.
	ID string `json:"id,omitempty"`

	// Postgres runs the query in the caller's tarn-sqld process, with PostgreSQL's system catalogs. The PostgreSQL port
	// sets it.
	Postgres *PostgresSession `json:"postgres,omitempty"`
}

// PostgresSession is a client's identity and settings, as PostgreSQL's system catalogs report them. It grants no
// rights.
type PostgresSession struct {
	ID       int64             `json:"id,omitempty"` // see SessionState
	User     string            `json:"user,omitempty"`
	Database string            `json:"database,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
	Probe    Probe             `json:"probe,omitempty"`

	TemporarySchema string `json:"temporary_schema,omitempty"` // "": the session has none
}

// Probe makes GetSchema describe something other than a statement's result.
type Probe string

// The probes.
const (
	ProbeParameters Probe = "parameters" // a field for each parameter whose type can be inferred, named by its number
	ProbeSyntax     Probe = "syntax"     // no field if the syntax is valid, and otherwise one
)

// IsPostgreSQL reports whether the statement comes from a session of the PostgreSQL port.
func (s Statement) IsPostgreSQL() bool { return s.ExactDecimals }

// Ticket returns the statement as a Flight ticket, for a call that has the ID in StatementHeader: plain SQL if that
// says it all.
func (s Statement) Ticket() ([]byte, error) {
	hasSettings := s.TimeZone != "" || s.NoResultCache || s.NoPushdown || s.ExactDecimals || s.ShortRows ||
		s.SchemaVersion != "" || s.Session || s.IsLaterPart || s.Postgres != nil
	if len(s.Parameters) == 0 && !hasSettings && s.Repeat == 0 && !strings.HasPrefix(strings.TrimSpace(s.SQL), "{") {
		return []byte(s.SQL), nil
	}
	return json.Marshal(s)
}
