package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/pki"
	"golang.org/x/sys/unix"
)

// Levels of a finding.
const (
	findingOK      = "ok"
	findingWarning = "warning"
	findingError   = "error" // the node cannot start or work
)

// finding is the result of one check of tarn doctor.
type finding struct {
	Check string `json:"check"`
	Level string `json:"level"`
	Text  string `json:"text"`
	Next  string `json:"next,omitempty"` // the command that fixes or explains it
}

func doctorCommand(out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check this machine's disks, clock, limits, ports and certificates",
		Long: `Check whether this machine can run a node: disks, fsync, clock, limits, ports and
certificates. It reads the same configuration as "tarn server", and works before the
first start and beside a running node. Run it as the node's user.

It writes one temporary file to each disk. It fails if a check finds an error.`,
		Example: "  tarn doctor --dir ./lake\n  sudo -u tarn tarn doctor --config /etc/tarn/tarn.toml",
		Args:    args(cobra.NoArgs),
	}
	server := serverCommand(out.terminal)
	for _, name := range []string{
		"config", "dir", "disk", "listen", "gossip", "http", "http-cert", "http-key", "master-key",
	} {
		c.Flags().AddFlag(server.Flags().Lookup(name))
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		server.SetContext(c.Context())
		cfg, err := serverConfig(server, out.terminal)
		if err != nil {
			return err
		}
		return printFindings(out, checkMachine(cfg))
	}
	return out.reportFlag(c)
}

func printFindings(out *output, all []finding) error {
	var pairs []pair
	for _, f := range all {
		pairs = append(pairs, pair{f.Level, fmt.Sprintf("%s: %s", f.Check, f.Text)})
		if f.Next != "" {
			pairs = append(pairs, pair{"", "next: " + f.Next})
		}
	}
	if err := out.printMessage(all, func() error { return out.printPairs(pairs) }); err != nil {
		return err
	}

	if i := slices.IndexFunc(all, func(f finding) bool { return f.Level == findingError }); i >= 0 {
		return fault.Errorf(fault.Conflict, "this machine cannot run the node: %s", all[i].Text).
			WithHint("%s", all[i].Next)
	}
	return nil
}

// Thresholds for the warnings of tarn doctor.
const (
	minFreePercent = 15
	slowFsync      = 50 * time.Millisecond
	minOpenFiles   = 65536
	expiresSoon    = 7 * 24 * time.Hour
)

// checkMachine runs all checks for a node's configuration.
func checkMachine(cfg nodeConfig) (all []finding) {
	var id nodedir.Identity
	text, err := os.ReadFile(filepath.Join(cfg.Dir, nodedir.IdentityName))
	if err == nil {
		err = json.Unmarshal(text, &id)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		all = append(all, finding{
			"disk", findingError, fmt.Sprintf("cannot read the node's identity: %v", err),
			"run this as the node's user; ls -l " + cfg.Dir,
		})
	}

	checked := map[string]bool{}
	check := func(path string, known bool) {
		path, _ = filepath.Abs(path)
		if !checked[path] {
			checked[path] = true
			all = append(all, checkDirectory(path, known)...)
		}
	}
	check(cfg.Dir, false)
	for _, d := range id.Disks {
		check(nodedir.Absolute(cfg.Dir, d.Path), true)
	}
	for _, d := range cfg.Disks {
		check(d.Path, false)
	}
	return slices.Concat(
		all,
		[]finding{checkClock(), checkOpenFiles()},
		checkPorts(cfg, id),
		checkCertificates(cfg, id),
		checkKeys(cfg, id),
	)
}

// checkDirectory checks the space and the fsync of a directory. For a directory that the node will create, it checks
// the nearest parent.
func checkDirectory(path string, known bool) []finding {
	if entries, _ := os.ReadDir(path); known && len(entries) == 0 {
		return []finding{{
			"disk", findingError, path + " is a disk of this node, but is missing or empty", "mount " + path,
		}}
	}

	dir := path
	var stat unix.Statfs_t
	for errors.Is(unix.Statfs(dir, &stat), fs.ErrNotExist) {
		dir = filepath.Dir(dir)
	}
	took, err := timeFsync(dir)
	if err != nil {
		next := "findmnt --target " + dir + "; df -h " + dir
		if errors.Is(err, fs.ErrPermission) {
			next = "sudo install -d -o $(id -un) " + path
		}
		return []finding{{"disk", findingError, fmt.Sprintf("cannot write to %s: %v", path, err), next}}
	}

	space := finding{
		"disk", findingOK,
		fmt.Sprintf("%s has %s free", path, bytesize.Format(int64(stat.Bavail)*int64(stat.Bsize))), "",
	}
	if stat.Bavail*100 < stat.Blocks*minFreePercent {
		space = finding{
			"disk", findingWarning, fmt.Sprintf("%s, less than %d %%", space.Text, minFreePercent), "df -h " + dir,
		}
	}

	sync := finding{"fsync", findingOK, fmt.Sprintf("%s takes %v", path, took.Round(time.Microsecond)), ""}
	if level, why := diskcheck.EvaluatePower(diskcheck.CacheOf("/sys", dir), took); level >= slog.LevelWarn {
		sync = finding{"fsync", findingWarning, sync.Text + "; " + why, "findmnt --target " + dir}
	} else if took > slowFsync {
		sync = finding{"fsync", findingWarning, sync.Text + ", and every commit waits for it", "iostat -x 1"}
	}
	return []finding{space, sync}
}

// timeFsync returns the median latency of a few small synced writes to a temporary file.
func timeFsync(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()

	took := make([]time.Duration, 5)
	for i := range took {
		began := time.Now()
		_, err := f.Write(make([]byte, 4096))
		if err := cmp.Or(err, f.Sync()); err != nil {
			return 0, err
		}
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}

func checkClock() finding {
	state, err := unix.Adjtimex(&unix.Timex{})
	switch {
	case err != nil:
		return finding{
			"clock", findingWarning, fmt.Sprintf("cannot tell whether the clock is synchronized: %v", err),
			"timedatectl",
		}
	case state == unix.TIME_ERROR:
		return finding{"clock", findingWarning, "the clock is not synchronized", "sudo timedatectl set-ntp true"}
	}
	return finding{"clock", findingOK, "the clock is synchronized", ""}
}

func checkOpenFiles() finding {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Max < minOpenFiles {
		return finding{
			"limits", findingWarning, fmt.Sprintf("a process may open only %d files", limit.Max),
			fmt.Sprintf("ulimit -n %d; with systemd: LimitNOFILE=%[1]d", minOpenFiles),
		}
	}
	return finding{"limits", findingOK, fmt.Sprintf("a process may open %d files", limit.Max), ""}
}

// checkPorts binds each port of the node for a moment. A port in use is expected while the node runs.
func checkPorts(cfg nodeConfig, id nodedir.Identity) (all []finding) {
	type port struct{ flag, network, addr string }
	ports := []port{{"listen", "tcp", cfg.Listen}, {"http", "tcp", cfg.HTTP}}
	if id.Secured || cfg.Join.Address != "" {
		host, _, _ := net.SplitHostPort(cfg.Listen)
		gossip := cmp.Or(cfg.Gossip, net.JoinHostPort(host, daemon.DefaultGossip))
		ports = append(ports, port{"gossip", "tcp", gossip}, port{"gossip", "udp", gossip})
	}
	for _, p := range cfg.sql.ports {
		ports = append(ports, port{p.protocol, "tcp", p.addr})
	}
	if cfg.s3 != nil {
		ports = append(ports, port{"s3", "tcp", cfg.s3.Listen})
	}

	ports = slices.DeleteFunc(ports, func(p port) bool { return p.addr == "" })
	isRunning := id.Node != "" && isLocked(cfg.Dir)
	for i, p := range ports {
		same := slices.IndexFunc(ports[:i], func(other port) bool {
			return other.network == p.network && overlap(other.addr, p.addr)
		})
		name := fmt.Sprintf("%s (%s, %s)", p.addr, p.flag, p.network)
		_, number, _ := net.SplitHostPort(p.addr)
		switch err := bindOnce(p.network, p.addr); {
		case same >= 0:
			all = append(all, finding{
				"port", findingError, name + " is also the port of --" + ports[same].flag,
				"choose another port for --" + p.flag,
			})
		case err == nil && isRunning && number != "0":
			all = append(all, finding{
				"port", findingWarning, name + " is free, so the running node has other settings",
				"give tarn doctor the node's --config, or its flags",
			})
		case err == nil:
			all = append(all, finding{"port", findingOK, name + " is free", ""})
		case !errors.Is(err, unix.EADDRINUSE):
			all = append(all, finding{
				"port", findingError, fmt.Sprintf("cannot listen on %s: %v", name, err), "ip address",
			})
		case isRunning:
			all = append(all, finding{"port", findingOK, name + " is in use, and the node is running", ""})
		default:
			all = append(all, finding{
				"port", findingError, name + " is in use by another program", "ss -tulpn sport = :" + number,
			})
		}
	}
	return all
}

// overlap reports whether two addresses cannot both be bound.
func overlap(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	isAny := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return portA == portB && portA != "0" && (hostA == hostB || isAny(hostA) || isAny(hostB))
}

func bindOnce(network, addr string) (err error) {
	var socket io.Closer
	if network == "udp" {
		socket, err = net.ListenPacket(network, addr)
	} else {
		socket, err = net.Listen(network, addr)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}

// isLocked reports whether a process holds the lock of a node directory.
func isLocked(dir string) bool {
	lock, err := nodedir.LockDir(dir)
	if err == nil {
		lock.Close()
	}
	return err != nil
}

func checkCertificates(cfg nodeConfig, id nodedir.Identity) (all []finding) {
	if id.Secured && !id.Encrypted { // checkKeys reads an encrypted certificate
		path := filepath.Join(cfg.Dir, nodedir.CertificateName)
		all = append(all, checkNodeCertificate(path))
	}
	for _, pair := range cfg.Certificates {
		cert, _ := pair.Current() // it has just been loaded
		renew := "replace the file: openssl x509 -noout -dates -in " + pair.Path
		all = append(all, checkValidity(pair.Path, cert.Leaf, renew))
	}
	host, _, _ := net.SplitHostPort(cfg.Listen)
	if !id.Secured && cfg.Join.Address == "" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		all = append(all, finding{
			"certificate", findingError, "the node has no certificate, so it cannot listen on " + cfg.Listen,
			"join a cluster with --join and --token; only for a new cluster: tarn cluster init --dir " + cfg.Dir,
		})
	}
	if len(all) == 0 && !id.Secured {
		return []finding{{
			"certificate", findingOK, "the node has no certificate, and needs none until it is part of a cluster", "",
		}}
	}
	return all
}

const renewHint = "a running node renews its certificate; check its clock and its peers: tarn status"

// checkKeys checks that the node could decrypt its keys and its certificate now.
func checkKeys(cfg nodeConfig, id nodedir.Identity) []finding {
	if cfg.Keys.Master == nil && !id.Encrypted {
		return nil
	}
	failed := func(err error) []finding {
		return []finding{{"master key", findingError, fault.FromError(err).Message, fault.FromError(err).Hint}}
	}
	if err := nodedir.CheckMasterKey(context.Background(), cfg.Keys.Master, cfg.Dir, cfg.Disks); err != nil {
		return failed(err)
	}
	all := []finding{{"master key", findingOK, "the master key is usable", ""}}
	if !id.Initialized && !id.Encrypted {
		return all
	}
	store, err := id.Unlock(context.Background(), cfg.Keys, cfg.Dir)
	if err != nil {
		return failed(err)
	}
	if !id.Secured {
		return all
	}

	path := filepath.Join(cfg.Dir, nodedir.CertificateName)
	pem, err := nodedir.ReadFile(store.Keys, path)
	if err != nil {
		return failed(err)
	}
	pair, err := tls.X509KeyPair(pem, pem)
	if err != nil {
		return failed(err)
	}
	return append(all, checkValidity(path, pair.Leaf, renewHint))
}

func checkNodeCertificate(path string) finding {
	pair, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		return finding{"certificate", findingError, fmt.Sprintf("cannot use %s: %v", path, err), "ls -l " + path}
	}
	return checkValidity(path, pair.Leaf, renewHint)
}

func checkValidity(name string, cert *x509.Certificate, renew string) finding {
	until := pki.Stamp(cert.NotAfter)
	switch left := time.Until(cert.NotAfter); {
	case time.Now().Before(cert.NotBefore):
		return finding{
			"certificate", findingError, name + " is not valid before " + pki.Stamp(cert.NotBefore),
			"timedatectl",
		}
	case left <= 0:
		return finding{"certificate", findingError, name + " expired at " + until, renew}
	case left < expiresSoon:
		return finding{"certificate", findingWarning, name + " expires at " + until, renew}
	}
	return finding{"certificate", findingOK, name + " is valid until " + until, ""}
}
