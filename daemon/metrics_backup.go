package daemon

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// The metrics of backups. A series is absent if the cluster has no backup or no schedule.
var (
	backupAge = prometheus.NewDesc("tarn_backup_age_seconds",
		"Age of the newest backup that the cluster has written to any vault.", nil, nil)
	standbyAge = prometheus.NewDesc("tarn_standby_age_seconds",
		"Age of the backup that a second site has applied last; 0 on other clusters.", nil, nil)

	scheduleAge = prometheus.NewDesc("tarn_backup_schedule_age_seconds",
		"Time since the last successful run of a schedule started, or else since it was set.", []string{"vault"}, nil)
	scheduleInterval = prometheus.NewDesc("tarn_backup_schedule_interval_seconds",
		"Interval of a schedule for backups or following.", []string{"vault"}, nil)
	scheduleFailing = prometheus.NewDesc("tarn_backup_schedule_failing", "1 if the last run of a schedule has failed.",
		[]string{"vault"}, nil)
)

func (m *healthMetrics) collectBackups(to metricSink, view *catalog.State) {
	now := m.n.clock.Now()
	if last := view.Vaults.LastBackup(); last != nil {
		to.gauge(backupAge, now.Sub(last.Time).Seconds())
	}
	behind := 0.0
	if at := view.Following(); at != nil {
		behind = now.Sub(at.Time).Seconds()
	}
	to.gauge(standbyAge, behind)
	for _, s := range view.Vaults.Schedules() {
		to.gauge(scheduleAge, s.Age(now).Seconds(), s.Vault)
		to.gauge(scheduleInterval, s.Every.Seconds(), s.Vault)
		to.gauge(scheduleFailing, float64(boolToInt(s.Error != "")), s.Vault)
	}
}
