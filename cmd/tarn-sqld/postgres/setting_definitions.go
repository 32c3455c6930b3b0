package postgres

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
)

// definition describes a setting. parse returns the canonical form of a value that Tarn honors; nil: the setting is
// read-only.
type definition struct {
	initial string
	parse   func(string) (string, error)
}

// serverVersion is the version of PostgreSQL whose system catalogs clients find here.
const serverVersion = "15.0"

// reported are the settings that ParameterStatus messages announce, at startup and after each change.
var reported = []string{
	"application_name", "client_encoding", "DateStyle", "default_transaction_read_only", "in_hot_standby",
	"integer_datetimes", "IntervalStyle", "is_superuser", "server_encoding", "server_version", "session_authorization",
	"standard_conforming_strings", "TimeZone",
}

// characteristics are the settings that last for one transaction. Each has a setting default_….
var characteristics = []string{"transaction_isolation", "transaction_read_only", "transaction_deferrable"}

var definitions = withTuning(map[string]definition{
	"application_name": {"", anyText},
	"client_min_messages": {
		"notice",
		oneOf("debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning", "error"),
	},
	"extra_float_digits": {"1", floatDigits},
	"intervalstyle":      {"postgres", oneOf("postgres", "iso_8601")},
	"result_cache":       {"on", boolean},
	"search_path":        {`"$user", public`, anyText},
	"timezone":           {"UTC", zoneName},

	"statement_timeout":                   {"0", timeout},
	"idle_session_timeout":                {"0", timeout},
	"idle_in_transaction_session_timeout": {"0", timeout},
	"lock_timeout":                        {"0", timeout}, // sessions hold no locks

	"transaction_isolation":          {"read committed", isolationLevel},
	"transaction_read_only":          {"off", boolean},
	"transaction_deferrable":         {"off", boolean}, // a read-only transaction never waits or fails
	"default_transaction_isolation":  {"read committed", isolationLevel},
	"default_transaction_read_only":  {"off", boolean},
	"default_transaction_deferrable": {"off", boolean},

	// Settings with one supported behavior.
	"array_nulls":                 only("on"),
	"bytea_output":                only("hex"),
	"client_encoding":             {"UTF8", encoding},
	"datestyle":                   {"ISO, MDY", dateStyle},
	"default_table_access_method": only("heap"),
	"default_tablespace":          only(""),
	"default_with_oids":           only("off"),
	"quote_all_identifiers":       only("off"),
	"replication":                 only("off"),
	"role":                        only("none"),
	"session_authorization":       only("default"),
	"session_replication_role":    only("origin"),
	"standard_conforming_strings": only("on"),
	"transaction_timeout":         only("0"),
	"transform_null_equals":       only("off"),

	// Read-only settings.
	"block_size":            {initial: "8192"},
	"in_hot_standby":        {initial: "off"},
	"integer_datetimes":     {initial: "on"},
	"is_superuser":          {initial: "off"},
	"lc_collate":            {initial: "C"},
	"lc_ctype":              {initial: "C"},
	"max_identifier_length": {initial: "63"},
	"max_index_keys":        {initial: "32"},
	"server_encoding":       {initial: "UTF8"},
	"server_version":        {},
	"server_version_num":    {initial: "150000"},
})

// tuning lists the settings that cannot change an outcome, with their defaults. They concern PostgreSQL's planner,
// memory and logs, or features that Tarn lacks. Commits are always durable.
const tuning = `
	backslash_quote=safe_encoding check_function_bodies=on cursor_tuple_fraction=0.1 default_statistics_target=100
	effective_cache_size=4GB enable_bitmapscan=on enable_hashagg=on enable_hashjoin=on enable_indexonlyscan=on
	enable_indexscan=on enable_material=on enable_mergejoin=on enable_nestloop=on enable_seqscan=on enable_sort=on
	escape_string_warning=on from_collapse_limit=8 geqo=on jit=off join_collapse_limit=8 lc_messages=C lc_monetary=C
	lc_numeric=C lc_time=C log_min_duration_statement=-1 log_statement=none maintenance_work_mem=64MB
	max_parallel_workers_per_gather=2 plan_cache_mode=auto random_page_cost=4 row_security=on seq_page_cost=1
	ssl_renegotiation_limit=0 synchronize_seqscans=on synchronous_commit=on tcp_keepalives_count=0 tcp_keepalives_idle=0
	tcp_keepalives_interval=0 temp_buffers=8MB work_mem=4MB xmloption=content`

func withTuning(all map[string]definition) map[string]definition {
	for setting := range strings.FieldsSeq(tuning) {
		name, initial, _ := strings.Cut(setting, "=")
		all[name] = definition{initial, anyText}
	}
	return all
}

func anyText(v string) (string, error) { return v, nil }

func boolean(v string) (string, error) {
	on, err := value.ParseBool(v)
	switch {
	case err != nil:
		return "", errorf(invalidParameter, "it must be on or off")
	case on:
		return "on", nil
	}
	return "off", nil
}

func oneOf(supported ...string) func(string) (string, error) {
	return func(v string) (string, error) {
		asBoolean, err := boolean(v)
		for _, s := range supported {
			if strings.EqualFold(v, s) || (err == nil && asBoolean == s) {
				return s, nil
			}
		}
		return "", errorf(featureNotSupported, "Tarn supports only %q", supported)
	}
}

func only(v string) definition { return definition{v, oneOf(v)} }

// isolationLevel accepts all levels; see rpc.Isolation.
var isolationLevel = oneOf("read uncommitted", "read committed", "repeatable read", "serializable")

// encoding accepts the client encodings that need no conversion. PostgreSQL ignores punctuation, so asyncpg sends
// 'utf-8' with quotes.
func encoding(v string) (string, error) {
	switch strings.ToLower(strings.Join(strings.FieldsFunc(v, unicode.IsPunct), "")) {
	case "utf8", "unicode":
		return "UTF8", nil
	case "sqlascii":
		return "SQL_ASCII", nil
	}
	return "", errorf(featureNotSupported, "Tarn supports only UTF8")
}

// dateStyle accepts ISO with any field order, which matters only for input such as 01/02/03.
func dateStyle(v string) (string, error) {
	orders := map[string]string{
		"MDY":         "MDY",
		"US":          "MDY",
		"NONEUROPEAN": "MDY",
		"DMY":         "DMY",
		"EURO":        "DMY",
		"EUROPEAN":    "DMY",
		"YMD":         "YMD",
	}
	order := "MDY"
	for word := range strings.SplitSeq(strings.ToUpper(v), ",") {
		word = strings.TrimSpace(word)
		if word != "ISO" && orders[word] == "" {
			return "", errorf(featureNotSupported, "Tarn supports only ISO")
		}
		order = cmp.Or(orders[word], order)
	}
	return "ISO, " + order, nil
}

func floatDigits(v string) (string, error) {
	n, err := strconv.Atoi(v)
	if err != nil || n < -15 || n > 3 {
		return "", errorf(invalidParameter, "it must be an integer from -15 to 3")
	}
	return strconv.Itoa(n), nil
}

// timeUnit is a unit of timeouts.
type timeUnit struct {
	name string
	size time.Duration
}

var timeUnits = []timeUnit{
	{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond},
	{"us", time.Microsecond},
}

// timeout returns a duration in its largest exact unit.
func timeout(v string) (string, error) {
	d, err := parseDuration(v)
	if d == 0 {
		return "0", err
	}
	unit := timeUnits[slices.IndexFunc(timeUnits, func(u timeUnit) bool { return d%u.size == 0 })]
	return fmt.Sprintf("%d%s", d/unit.size, unit.name), nil
}

// parseDuration parses milliseconds, or a number with a unit: 500, 5s, 2min.
func parseDuration(text string) (time.Duration, error) {
	d, err := span.ParseTimeout(text)
	if err != nil || d > math.MaxInt32*time.Millisecond {
		return 0, errorf(invalidParameter, "it must be a duration such as 30s, of at most 24d")
	}
	return d.Round(time.Millisecond), nil
}

func zoneName(v string) (string, error) {
	name, _, err := parseZone(v)
	return name, err
}

// parseZone returns a time zone, and its name for SHOW. Besides IANA names it accepts a number of hours east of UTC,
// and POSIX zones without daylight saving time, such as GMT+02:00. These count hours west of UTC.
func parseZone(v string) (name string, zone *time.Location, err error) {
	if hours, err := strconv.ParseFloat(v, 64); err == nil && math.Abs(hours) < 16 {
		east := int(math.Round(hours * 3600))
		v = strings.ReplaceAll("<"+formatOffset(east)+">"+formatOffset(-east), ":00", "")
	}

	abbreviation := max(strings.IndexByte(v, '>')+1, len(v)-len(strings.TrimLeftFunc(v, unicode.IsLetter)))
	west, isPOSIX := convert.ParseOffset(v[abbreviation:])
	if !isPOSIX {
		west, isPOSIX = convert.ParseOffset("+" + v[abbreviation:])
	}

	switch {
	case !isPOSIX && (strings.Contains(v, "/") || !strings.ContainsAny(v, "+-")):
		zone, err = schema.LoadZone(v)
		v = zone.String()
	case isPOSIX && (len(v)-abbreviation < len("hhmm") || strings.Contains(v[abbreviation:], ":")):
		zone, err = schema.LoadZone("GMT" + strings.TrimSuffix(formatOffset(-west), ":00"))
	}
	if zone == nil || err != nil {
		return "", nil, errorf(invalidParameter, "unknown time zone")
	}
	return v, zone, nil
}

// formatOffset formats seconds as +05:30:00.
func formatOffset(seconds int) string {
	return time.Time{}.In(time.FixedZone("", seconds)).Format("-07:00:00")
}
