package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/pelletier/go-toml/v2"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/fault"
)

// serverFile is the configuration file of a node. Every key is also a flag, such as
// --memory-limit for memory_limit, and an environment variable, TARN_MEMORY_LIMIT.
// Flags take precedence over the environment, and that over the file.
type serverFile struct {
	Dir         string   `toml:"dir"`
	Name        string   `toml:"name"`
	Disk        []string `toml:"disk"`
	Listen      string   `toml:"listen"`
	HTTP        string   `toml:"http"`
	HTTPHosts   string   `toml:"http_hosts"`
	Profiles    string   `toml:"profiles"`
	MemoryLimit any      `toml:"memory_limit"` // text, or a number of bytes
	TrashFor    string   `toml:"trash_for"`
	SendTimeout string   `toml:"send_timeout"`
	RepairRate  any      `toml:"repair_rate"` // text, or a number of bytes
	Merge       string   `toml:"merge"`
	MergeTarget any      `toml:"merge_target"` // text, or a number of bytes
	LogLevel    string   `toml:"log_level"`
	Watermarks  string   `toml:"watermarks"`
	StallAfter  string   `toml:"stall_after"`
	SQLD        string   `toml:"sqld"`
	SQLDMemory  any      `toml:"sqld_memory"` // text, or a number of bytes
	SQLDSpill   any      `toml:"sqld_spill"`  // text, or a number of bytes
	ReadCache   any      `toml:"read_cache"`  // text, or a number of bytes
	Gossip      string   `toml:"gossip"`
	Advertise   string   `toml:"advertise"`
	Zone        string   `toml:"zone"`
	Join        string   `toml:"join"`
	S3          string   `toml:"s3"`
	S3Cert      string   `toml:"s3_cert"`
	S3Key       string   `toml:"s3_key"`
	S3PlainHTTP string   `toml:"s3_plain_http"`
	S3URL       string   `toml:"s3_url"`
	S3Memory    any      `toml:"s3_memory"` // text, or a number of bytes
	S3AccessLog string   `toml:"s3_access_log"`
}

// serverKeys are the keys of serverFile.
var serverKeys = []string{"dir", "name", "disk", "listen", "http", "http_hosts", "profiles", "memory_limit", "trash_for", "send_timeout", "repair_rate", "merge", "merge_target", "log_level", "watermarks", "stall_after", "sqld", "sqld_memory", "sqld_spill", "read_cache", "gossip", "advertise", "zone", "join", "s3", "s3_cert", "s3_key", "s3_plain_http", "s3_url", "s3_memory", "s3_access_log"}

// value returns the value of a key.
func (f *serverFile) value(key string) string {
	return map[string]string{
		"dir": f.Dir, "name": f.Name, "listen": f.Listen, "http": f.HTTP, "http_hosts": f.HTTPHosts, "profiles": f.Profiles,
		"memory_limit": sizeText(f.MemoryLimit), "trash_for": f.TrashFor, "send_timeout": f.SendTimeout, "repair_rate": sizeText(f.RepairRate), "merge": f.Merge, "merge_target": sizeText(f.MergeTarget), "log_level": f.LogLevel, "watermarks": f.Watermarks, "stall_after": f.StallAfter,
		"sqld": f.SQLD, "sqld_memory": sizeText(f.SQLDMemory), "sqld_spill": sizeText(f.SQLDSpill), "read_cache": sizeText(f.ReadCache),
		"gossip": f.Gossip, "advertise": f.Advertise, "zone": f.Zone, "join": f.Join,
		"s3": f.S3, "s3_cert": f.S3Cert, "s3_key": f.S3Key, "s3_plain_http": f.S3PlainHTTP, "s3_url": f.S3URL, "s3_memory": sizeText(f.S3Memory), "s3_access_log": f.S3AccessLog,
	}[key]
}

func sizeText(v any) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(v)
}

// readConfig reads a configuration file. An unknown key is an error with its line.
func (a *app) readConfig(ctx context.Context, path string) (*serverFile, error) {
	f, err := a.openInput(ctx, path)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "configuration: %w", err)
	}
	defer f.Close()
	var file serverFile
	err = toml.NewDecoder(f).DisallowUnknownFields().Decode(&file)
	if err != nil {
		return nil, configError(path, err)
	}
	return &file, nil
}

func configError(path string, err error) error {
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) && len(unknown.Errors) > 0 {
		first := unknown.Errors[0]
		line, _ := first.Position()
		key := strings.Join(first.Key(), ".")
		return fault.Errorf(fault.InvalidArgument, "%s:%d: unknown key %q%s", path, line, key, fault.DidYouMean(key, serverKeys)).
			WithHint("the keys are %s", strings.Join(serverKeys, ", "))
	}
	var syntax *toml.DecodeError
	if errors.As(err, &syntax) {
		line, column := syntax.Position()
		reason := strings.TrimPrefix(syntax.Error(), "toml: ")
		shown := syntax.String()
		if strings.Contains(reason, "struct field") { // all keys have text values
			shown = strings.ReplaceAll(shown, reason, "want text in double quotes")
			reason = fmt.Sprintf("the value of %s must be text in double quotes", strings.Join(syntax.Key(), "."))
		}
		return fault.Errorf(fault.InvalidArgument, "%s:%d:%d: %s\n%s", path, line, column, reason, shown)
	}
	return fault.Errorf(fault.InvalidArgument, "%s: %w", path, err)
}

var byteUnits = []struct {
	suffix string
	factor int64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1e3}, {"KB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12}, {"B", 1}, {"", 1},
}

// parseBytes parses a size such as 512MiB, 4GB or 1048576.
func parseBytes(text string) (int64, error) {
	for _, u := range byteUnits {
		digits, ok := strings.CutSuffix(text, u.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err == nil && n > 0 && n <= (1<<62)/u.factor {
			return n * u.factor, nil
		}
	}
	return 0, fault.Errorf(fault.InvalidArgument, "%q is not a size", text).WithHint("write 512MiB, 4GiB or a number of bytes")
}

// parseSpan parses a positive duration, which may be in days: 7d.
func parseSpan(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n > 0 && n < 100_000 {
			return time.Duration(n) * 24 * time.Hour, nil
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fault.Errorf(fault.InvalidArgument, "%q is not a duration", text).WithHint("write 20ms, 5s, 2h or 7d, at most 99999d")
	}
	return d, nil
}

// minMemoryLimit is enough to load and scan, in bytes.
const minMemoryLimit = 64 << 20

// memoryLimit reads the setting of that name: a size, or auto.
func memoryLimit(text string) (int64, error) {
	if text == "auto" {
		return autoMemory(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)), nil
	}
	n, err := parseBytes(text)
	if err == nil && n < minMemoryLimit {
		err = fault.Errorf(fault.InvalidArgument, "%s is too little memory for a node", text).WithHint("use 64MiB or more, or auto")
	}
	return n, err
}

// autoMemory returns a quarter of the memory of the machine or container, because the system needs the
// rest to cache files. Up to 2 GiB it is more: 512 MiB, or half. If the memory is unknown, it is the
// daemon's default.
func autoMemory(memory memlimit.Provider) int64 {
	all, err := memory()
	if err != nil {
		return daemon.DefaultMemoryLimit
	}
	return int64(max(all/4, min(all/2, daemon.DefaultMemoryLimit), minMemoryLimit))
}
