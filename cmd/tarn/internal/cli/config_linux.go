package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/internal/memorylimit"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql"
)

// serverFile is a node's configuration file. Every key is also a flag (--memory-limit for memory_limit) and an
// environment variable (TARN_MEMORY_LIMIT). Flags override the environment, which overrides the file.
type serverFile struct {
	Dir            string   `toml:"dir"`
	Name           string   `toml:"name"`
	Disk           []string `toml:"disk"`
	Listen         string   `toml:"listen"`
	AllowUsers     string   `toml:"allow_users"`
	HTTP           string   `toml:"http"`
	HTTPHosts      string   `toml:"http_hosts"`
	HTTPCert       string   `toml:"http_cert"`
	HTTPKey        string   `toml:"http_key"`
	Profiles       string   `toml:"profiles"`
	SafeMode       bool     `toml:"safe_mode"`
	MemoryLimit    any      `toml:"memory_limit"` // text, or a number of bytes
	TrashFor       string   `toml:"trash_for"`
	SendTimeout    string   `toml:"send_timeout"`
	RepairRate     any      `toml:"repair_rate"` // text, or a number of bytes
	Merge          string   `toml:"merge"`
	MergeTarget    any      `toml:"merge_target"` // text, or a number of bytes
	LogLevel       string   `toml:"log_level"`
	Watermarks     string   `toml:"watermarks"`
	StallAfter     string   `toml:"stall_after"`
	SQLD           string   `toml:"sqld"`
	SQLDSpill      any      `toml:"sqld_spill"`   // text, or a number of bytes
	ReadCache      any      `toml:"read_cache"`   // text, or a number of bytes
	ResultCache    any      `toml:"result_cache"` // text, or a number of bytes
	VaultRoots     string   `toml:"vault_roots"`
	Gossip         string   `toml:"gossip"`
	Advertise      string   `toml:"advertise"`
	Zone           string   `toml:"zone"`
	Join           string   `toml:"join"`
	Kafka          string   `toml:"kafka"`
	KafkaAdvertise string   `toml:"kafka_advertise"`
	KafkaCert      string   `toml:"kafka_cert"`
	KafkaKey       string   `toml:"kafka_key"`
	Postgres       string   `toml:"postgres"`
	FlightSQL      string   `toml:"flight_sql"`
	SQLCert        string   `toml:"sql_cert"`
	SQLKey         string   `toml:"sql_key"`
	S3             string   `toml:"s3"`
	S3Cert         string   `toml:"s3_cert"`
	S3Key          string   `toml:"s3_key"`
	S3PlainHTTP    string   `toml:"s3_plain_http"`
	S3URL          string   `toml:"s3_url"`
	S3Domain       string   `toml:"s3_domain"`
	S3Memory       any      `toml:"s3_memory"` // text, or a number of bytes
	S3AccessLog    string   `toml:"s3_access_log"`

	MasterKey        string `toml:"master_key"`
	BackupKey        string `toml:"backup_key"`
	EncryptedTempDir string `toml:"encrypted_temp_dir"`

	SystemRetention string `toml:"system_retention"`
	AuditRetention  string `toml:"audit_retention"`
}

// serverKeys lists the valid keys in a node's configuration file.
var serverKeys = []string{
	"dir", "name", "disk", "listen", "allow_users", "http", "http_hosts", "http_cert", "http_key", "profiles",
	"safe_mode",
	"memory_limit", "trash_for", "send_timeout", "repair_rate", "merge", "merge_target", "log_level", "watermarks",
	"stall_after", "sqld", "sqld_spill", "read_cache", "result_cache", "system_retention",
	"audit_retention", "vault_roots", "master_key", "backup_key", "encrypted_temp_dir", "gossip", "advertise", "zone",
	"join", "kafka", "kafka_advertise", "kafka_cert", "kafka_key", "postgres", "flight_sql", "sql_cert", "sql_key",
	"s3", "s3_cert", "s3_key", "s3_plain_http", "s3_url", "s3_domain", "s3_memory", "s3_access_log",
}

// value returns a configuration key's value as text.
func (f *serverFile) value(key string) string {
	return map[string]string{
		"dir":                f.Dir,
		"name":               f.Name,
		"listen":             f.Listen,
		"allow_users":        f.AllowUsers,
		"http":               f.HTTP,
		"http_hosts":         f.HTTPHosts,
		"profiles":           f.Profiles,
		"safe_mode":          strconv.FormatBool(f.SafeMode),
		"memory_limit":       sizeText(f.MemoryLimit),
		"trash_for":          f.TrashFor,
		"send_timeout":       f.SendTimeout,
		"repair_rate":        sizeText(f.RepairRate),
		"merge":              f.Merge,
		"merge_target":       sizeText(f.MergeTarget),
		"log_level":          f.LogLevel,
		"watermarks":         f.Watermarks,
		"stall_after":        f.StallAfter,
		"sqld":               f.SQLD,
		"sqld_spill":         sizeText(f.SQLDSpill),
		"read_cache":         sizeText(f.ReadCache),
		"result_cache":       sizeText(f.ResultCache),
		"system_retention":   f.SystemRetention,
		"audit_retention":    f.AuditRetention,
		"vault_roots":        f.VaultRoots,
		"gossip":             f.Gossip,
		"advertise":          f.Advertise,
		"zone":               f.Zone,
		"join":               f.Join,
		"master_key":         f.MasterKey,
		"backup_key":         f.BackupKey,
		"encrypted_temp_dir": f.EncryptedTempDir,
		"http_cert":          f.HTTPCert,
		"http_key":           f.HTTPKey,
		"kafka":              f.Kafka,
		"kafka_advertise":    f.KafkaAdvertise,
		"kafka_cert":         f.KafkaCert,
		"kafka_key":          f.KafkaKey,
		"postgres":           f.Postgres,
		"flight_sql":         f.FlightSQL,
		"sql_cert":           f.SQLCert,
		"sql_key":            f.SQLKey,
		"s3":                 f.S3,
		"s3_cert":            f.S3Cert,
		"s3_key":             f.S3Key,
		"s3_plain_http":      f.S3PlainHTTP,
		"s3_url":             f.S3URL,
		"s3_domain":          f.S3Domain,
		"s3_memory":          sizeText(f.S3Memory),
		"s3_access_log":      f.S3AccessLog,
	}[key]
}

func sizeText(v any) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(v)
}

// readConfig reads a configuration file. Unknown keys are reported with their line number.
func readConfig(ctx context.Context, term *terminal, path string) (*serverFile, error) {
	var file serverFile
	return &file, readTOML(ctx, term, path, &file, serverKeys)
}

// sqldMemory returns the memory of all tarn-sqld processes of a node with the given limit. They get as much as the
// node, so a query that is too large for the engine's third has more room in DuckDB. But they get only the memory that
// the node leaves, which is less if it takes over half of the machine.
func sqldMemory(limit int64, memory memlimit.Provider) int64 {
	const leastUseful = 256 << 20
	all, err := memory()
	if err != nil {
		return limit
	}
	return min(limit, max(int64(all)-limit, leastUseful))
}

// setting returns the value of a key from the first source that has it: flag, environment, file, flag default.
func setting(c *cobra.Command, term *terminal, file *serverFile, key string) string {
	flag := c.Flags().Lookup(strings.ReplaceAll(key, "_", "-"))
	if flag.Changed {
		return flag.Value.String()
	}
	if v := term.getenv("TARN_" + strings.ToUpper(key)); v != "" {
		return v
	}
	if v := file.value(key); v != "" {
		return v
	}
	return flag.Value.String()
}

// diskSettings returns the disks from the first source that has any: flags, environment, file.
func diskSettings(c *cobra.Command, term *terminal, file *serverFile) ([]nodedir.DiskConfig, error) {
	given, _ := c.Flags().GetStringArray("disk")
	if v := term.getenv("TARN_DISK"); len(given) == 0 && v != "" {
		given = filepath.SplitList(v)
	}
	if len(given) == 0 {
		given = file.Disk
	}
	return parseDisks(given)
}

// joinSettings returns address and token for joining a cluster. Both may stay in the
// configuration, because a node that has joined uses the address only to find the other nodes.
func joinSettings(c *cobra.Command, term *terminal, address string) (daemon.Join, error) {
	given, _ := c.Flags().GetString("token")
	if given == "" {
		given = term.getenv("TARN_JOIN_TOKEN")
	}
	if given == "" {
		return daemon.Join{Address: address}, nil
	}
	token, err := term.tokenText(c.Context(), given)
	return daemon.Join{Address: address, Token: token}, err
}

// nodeConfig configures a node and its optional protocol servers.
type nodeConfig struct {
	daemon.Config
	s3  *gatewayConfig
	sql sqlPorts
}

// serverConfig combines flags, environment and configuration file.
func serverConfig(c *cobra.Command, term *terminal) (cfg nodeConfig, err error) {
	file := &serverFile{}
	if path, _ := c.Flags().GetString("config"); path != "" {
		file, err = readConfig(c.Context(), term, path)
		if err != nil {
			return cfg, err
		}
	}
	get := func(key string) string { return setting(c, term, file, key) }
	cfg.Dir = get("dir")
	if cfg.Dir == "" {
		return cfg, fault.Errorf(fault.InvalidArgument, "--dir is missing").
			WithHint("give --dir DIR, or after a package installation --config /etc/tarn/tarn.toml")
	}
	cfg.Disks, err = diskSettings(c, term, file)
	if err != nil {
		return cfg, err
	}
	cfg.Name = get("name")
	cfg.Listen = get("listen")
	cfg.HTTP = get("http")
	cfg.Version = buildVersion()
	err = checkAddr("--listen", cfg.Listen)
	if err != nil {
		return cfg, err
	}
	if cfg.HTTP == "none" {
		cfg.HTTP = ""
	} else {
		err = checkAddr("--http", cfg.HTTP)
		if err != nil {
			return cfg, err
		}
	}
	cfg.Users, err = private.ParseUsers(get("allow_users"))
	if err != nil {
		return cfg, err
	}
	cfg.HTTPHosts = sql.SplitList(get("http_hosts"))
	cfg.SafeMode, err = strconv.ParseBool(get("safe_mode"))
	if err != nil {
		return cfg, fault.Errorf(fault.InvalidArgument, "safe_mode %q is neither true nor false", get("safe_mode"))
	}
	cfg.Profiles, err = isOn("profiles", get("profiles"))
	if err != nil {
		return cfg, err
	}
	cfg.Gossip = get("gossip")
	cfg.Advertise = get("advertise")
	cfg.Zone = get("zone")
	cfg.Join, err = joinSettings(c, term, get("join"))
	if err != nil {
		return cfg, err
	}
	cfg.MemoryLimit, err = memorylimit.Parse(get("memory_limit"))
	if err != nil {
		return cfg, about("memory_limit", err)
	}
	cfg.TrashFor, err = span.Parse(get("trash_for"))
	if err != nil {
		return cfg, about("trash_for", err)
	}
	cfg.SendTimeout, err = span.Parse(get("send_timeout"))
	if err != nil {
		return cfg, about("send_timeout", err)
	}
	cfg.RepairRate, err = repairRate(get("repair_rate"))
	if err != nil {
		return cfg, about("repair_rate", err)
	}
	merge, err := isOn("merge", get("merge"))
	if err != nil {
		return cfg, err
	}
	cfg.NoMerge = !merge
	cfg.MergeTarget, err = mergeTarget(get("merge_target"))
	if err != nil {
		return cfg, about("merge_target", err)
	}
	cfg.StallAfter, err = span.Parse(get("stall_after"))
	if err != nil {
		return cfg, about("stall_after", err)
	}
	cfg.Watermarks, cfg.LogReserve, err = daemon.ParseWatermarks(get("watermarks"))
	if err != nil {
		return cfg, about("watermarks", err)
	}
	cfg.SQLD = sqldPath(get("sqld"))
	cfg.SQLDMemory = sqldMemory(cfg.MemoryLimit, memorylimit.Machine)
	cfg.SQLDSpill, err = bytesize.Parse(get("sqld_spill"))
	if err != nil {
		return cfg, about("sqld_spill", err)
	}
	if size := get("read_cache"); size != "none" {
		cfg.ReadCache, err = bytesize.Parse(size)
		if err == nil && cfg.ReadCache < minReadCache {
			err = fault.Errorf(fault.InvalidArgument, "%s is too small for the read cache", size)
		}
		if err != nil {
			err = fault.FromError(err).WithHint("read_cache = 10GiB, or none")
			return cfg, about("read_cache", err)
		}
	}
	cfg.ResultCache, err = resultCacheSize(get("result_cache"), cfg.MemoryLimit)
	if err != nil {
		return cfg, about("result_cache", err)
	}
	cfg.SystemRetention, err = systemRetention(get("system_retention"))
	if err != nil {
		return cfg, about("system_retention", err)
	}
	cfg.AuditRetention, err = auditRetention(get("audit_retention"))
	if err != nil {
		return cfg, about("audit_retention", err)
	}
	cfg.VaultRoots = sql.SplitList(get("vault_roots"))
	if err := cfg.VaultRoots.Check(); err != nil {
		return cfg, about("vault_roots", err)
	}
	cfg.TempDir = get("encrypted_temp_dir")
	if info, err := os.Stat(cfg.TempDir); cfg.TempDir != "" && (err != nil || !info.IsDir()) {
		return cfg, fault.Errorf(fault.InvalidArgument, "encrypted_temp_dir: %s is not a directory", cfg.TempDir).
			WithHint("mount the encrypted volume, or create the directory")
	}
	cfg.Keys, err = keySettings(c, get, term.getenv)
	if err != nil {
		return cfg, err
	}
	cfg.Kafka, err = kafkaSettings(get)
	if err != nil {
		return cfg, err
	}
	cfg.sql, err = sqlSettings(get, cfg.SQLD)
	if err != nil {
		return cfg, err
	}
	cfg.s3, err = s3Settings(get)
	if err != nil {
		return cfg, err
	}
	cfg.Logger, err = term.logger(get("log_level"))
	if err != nil {
		return cfg, err
	}
	err = cfg.loadCertificates(get)
	return cfg, err
}

// loadCertificates loads the certificate of each port that has one.
func (cfg *nodeConfig) loadCertificates(get func(key string) string) error {
	loaded := map[string]*certfile.Pair{}
	for _, port := range []struct {
		name, flag string
		isOpen     bool
	}{
		{"http", "--http", cfg.HTTP != ""},
		{"kafka", "--kafka", cfg.Kafka.Listen != ""},
		{"sql", "--postgres or --flight-sql", len(cfg.sql.ports) > 0},
		{"s3", "--s3", cfg.s3 != nil},
	} {
		cert := get(port.name + "_cert")
		key := get(port.name + "_key")
		if cert == "" && key == "" {
			continue
		}
		if !port.isOpen {
			return fault.Errorf(fault.InvalidArgument, "--%s-cert and --%[1]s-key need %s", port.name, port.flag).
				WithHint("add %s HOST:PORT", port.flag)
		}
		pair, err := certfile.Load("--"+port.name+"-cert", cert, key, cfg.Logger)
		if err != nil {
			return err
		}
		loaded[port.name] = pair
		cfg.Certificates = append(cfg.Certificates, pair)
	}

	cfg.HTTPCert = loaded["http"]
	cfg.Kafka.Cert = loaded["kafka"]
	if cfg.s3 != nil {
		cfg.s3.Cert = loaded["s3"]
	}
	return nil
}

// systemRetention parses the retention of the stored system tables. It returns 0 for none.
func systemRetention(text string) (time.Duration, error) {
	if text == "none" {
		return 0, nil
	}
	return span.Parse(text)
}

// auditRetention parses the retention of system.audit. It returns 0 for forever.
func auditRetention(text string) (time.Duration, error) {
	if text == "forever" {
		return 0, nil
	}
	d, err := span.Parse(text)
	if err == nil && d < 24*time.Hour {
		err = fault.Errorf(fault.InvalidArgument, "the audit log cannot be kept for less than a day").
			WithHint("give a time such as 365d, or forever")
	}
	return d, err
}

// minReadCache is the smallest read cache, in bytes: room for a few blocks.
const minReadCache = 16 << 20

// resultCacheSize parses the size of the result cache, which is part of the node's memory limit. Both are in bytes.
func resultCacheSize(text string, memoryLimit int64) (int64, error) {
	switch text {
	case "auto":
		return memoryLimit / 32, nil
	case "0", "none":
		return 0, nil
	}
	size, err := bytesize.Parse(text)
	if err == nil && size > memoryLimit/8 {
		return 0, fault.Errorf(fault.InvalidArgument, "%s is more than an eighth of the memory limit", text).
			WithHint("raise --memory-limit")
	}
	return size, err
}

// sqldPath returns the path of tarn-sqld, which need not exist yet, or "" for none.
func sqldPath(given string) string {
	if given == "none" {
		return ""
	}
	if given != "" {
		return given
	}
	return besideSelf("tarn-sqld")
}

// repairRate parses a rate in bytes per second. It returns 0 for auto.
func repairRate(text string) (int64, error) {
	if text == "auto" {
		return 0, nil
	}
	n, err := bytesize.Parse(text)
	if err == nil && n <= 0 {
		err = fault.Errorf(fault.InvalidArgument, "%s is not a valid repair rate", text).
			WithHint("use auto, or 100MiB for 100 MiB per second")
	}
	return n, err
}

// Size limits of merged segments, in bytes. Small segments bloat the catalog. Large segments slow down repairs, because
// rebuilding a shard reads its whole stripe.
const minMergeTarget = 4 << 10
const maxMergeTarget = 4 << 30

func mergeTarget(text string) (int64, error) {
	n, err := bytesize.Parse(text)
	if err == nil && (n < minMergeTarget || n > maxMergeTarget) {
		err = fault.Errorf(fault.InvalidArgument, "%s is out of range for merged segments", text).
			WithHint("use 4KiB to 4GiB; the default is 256MiB")
	}
	return n, err
}

func isOn(key, text string) (bool, error) {
	if text != "on" && text != "off" {
		return false, fault.Errorf(fault.InvalidArgument, "%s %q is neither on nor off", key, text)
	}
	return text == "on", nil
}

func parseDisks(texts []string) (disks []nodedir.DiskConfig, err error) {
	for _, text := range texts {
		path, tier, err := parseDisk(text)
		if err != nil {
			return nil, err
		}
		disks = append(disks, nodedir.DiskConfig{Path: path, Tier: tier})
	}
	return disks, nil
}

// keySettings returns a node's key sources. It looks for the backup key files, so that a wrong path is noticed before a
// restore needs it.
func keySettings(c *cobra.Command, get, getenv func(string) string) (cfg keystore.Config, err error) {
	cfg.Master, err = crypt.ParseMaster(get("master_key"), getenv)
	if err != nil {
		return cfg, err
	}
	cfg.Backup, err = crypt.ParseMaster(get("backup_key"), getenv)
	if err != nil {
		return cfg, err
	}
	for _, file := range crypt.Files(cfg.Backup) {
		if _, missing := os.Stat(file); missing != nil {
			return cfg, fault.Errorf(fault.InvalidArgument, "backup_key: %w", missing)
		}
	}
	return cfg, checkNotEmpty(c)
}
