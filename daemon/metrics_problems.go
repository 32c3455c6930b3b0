package daemon

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/cluster/health"
)

// The metric of all alerts, and the metrics of filesystems and certificates.
var (
	problemCount = prometheus.NewDesc("tarn_problems",
		"Problems that tarn status lists. The severity is critical for the level danger, and otherwise warning.",
		[]string{"code", "severity"}, nil)
	diskInodes = prometheus.NewDesc("tarn_disk_inodes",
		"Inodes of the file system of a disk of this node; 0: no limit.", []string{"disk"}, nil)
	diskFreeInodes = prometheus.NewDesc("tarn_disk_free_inodes",
		"Free inodes of a disk of this node.", []string{"disk"}, nil)
	dirSize = prometheus.NewDesc("tarn_dir_size_bytes",
		"Size of the file system of --dir, --encrypted-temp-dir or a vault.", []string{"dir"}, nil)
	dirFree = prometheus.NewDesc("tarn_dir_free_bytes",
		"Free bytes of the file system of --dir, --encrypted-temp-dir or a vault.", []string{"dir"}, nil)
	dirInodes = prometheus.NewDesc("tarn_dir_inodes",
		"Inodes of the file system of --dir, --encrypted-temp-dir or a vault; 0: no limit.", []string{"dir"}, nil)
	dirFreeInodes = prometheus.NewDesc("tarn_dir_free_inodes",
		"Free inodes of the file system of --dir, --encrypted-temp-dir or a vault.", []string{"dir"}, nil)
	certificateLeft = prometheus.NewDesc("tarn_certificate_expiry_seconds",
		"Time until the first certificate of a kind expires: node, client, authority, or a flag such as --s3-cert.",
		[]string{"kind"}, nil)
)

// collectProblems exports a count for each check, also if it is zero. A node that is still starting has an old catalog,
// so it reports only that it waits.
func collectProblems(to metricSink, problems []wire.Problem, hasStarted bool) {
	type problemClass struct{ code, level string }
	counts := map[problemClass]float64{}
	for _, p := range problems {
		if hasStarted || p.Code == health.NoLeader || p.Code == health.NodeUnready {
			counts[problemClass{p.Code, p.Level}]++
		}
	}
	for _, check := range health.Checks {
		to.gauge(problemCount, counts[problemClass{check.Code, wire.LevelWarning}], check.Code, "warning")
		to.gauge(problemCount, counts[problemClass{check.Code, wire.LevelDanger}], check.Code, "critical")
	}
}

func collectDirs(to metricSink, dirs []health.DirReport) {
	for _, dir := range dirs {
		to.gauge(dirSize, float64(dir.Total), dir.Name)
		to.gauge(dirFree, float64(dir.Free), dir.Name)
		to.gauge(dirInodes, float64(dir.Inodes), dir.Name)
		to.gauge(dirFreeInodes, float64(dir.FreeInodes), dir.Name)
	}
}

func collectCertificates(to metricSink, now time.Time, certificates []health.Certificate) {
	earliest := map[string]time.Time{}
	for _, c := range certificates {
		if expires, ok := earliest[c.Kind]; !ok || c.Expires.Before(expires) {
			earliest[c.Kind] = c.Expires
		}
	}
	for kind, expires := range earliest {
		to.gauge(certificateLeft, expires.Sub(now).Seconds(), kind)
	}
}
