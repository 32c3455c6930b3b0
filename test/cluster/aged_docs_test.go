package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// procedure tests sections of docs/operations on the aged lake.
type procedure struct {
	name     string
	run      func(*portWorkload)
	sections []string // as "page: heading"
}

var procedures = []procedure{
	{"backups", manageBackups, []string{
		"backup: Backups",
		"backup: Schedules",
		"backup: Allowed locations",
		"backup: S3 buckets and encryption",
		"backup: Restoring a table",
		"backup: Verifying a backup",
		"backup: Deleting old backups",
		"backup: Reading a backup without a cluster",
		"storage-tiers: Archiving old rows",
	}},
	{"standby", failOverToStandby, []string{
		"backup: Confirming vaults, policies and holds",
		"encryption: Encryption at rest",
		"encryption: Backups, conversion and recovery",
		"login: Network access",
		"node: Running a node",
		"standby: Following the primary",
		"standby: Failing over",
	}},
	{"disks", changeDisks, []string{
		"disks: Disks",
		"disks: Adding a disk",
		"disks: Replacing a disk",
		"disks: Removing a disk",
		"disks: Scrubbing",
		"disks: Failed and stalled disks",
		"storage-tiers: Disk tiers and prices",
		"storage-tiers: Hard disks",
	}},
	{"nodes", evictAndDrainNodes, []string{
		"cluster: Quorum",
		"cluster: When a node or disk fails",
	}},
	{"restarts", restartNodes, []string{
		"cluster: Maintenance",
		"node: Packs",
		"recovery: Checking a node",
		"recovery: Damaged manifests",
		"recovery: A damaged Raft log or snapshot",
		"recovery: Undeleting a file",
		"troubleshooting: Safe mode",
		"upgrade: Restarting a cluster",
		"upgrade: Finalizing",
	}},
	{"move", moveMachines, []string{
		"cluster: All addresses change",
		"disks: Moving a disk",
		"login: Renewing certificates",
	}},
	{"keys", rotateKeys, []string{
		"encryption: Sources of the master key",
		"encryption: Rotation",
		"login: Tokens and certificates",
		"login: End a login",
		"login: A disk, machine or credential was stolen",
		"quotas: Set limits for a role",
	}},
	{"login", logIn, []string{
		"login: Log in with OpenID Connect",
		"login: Register Tarn at the provider",
		"login: Clients",
	}},
	{"compliance", holdAndPurge, []string{
		"compliance: Compliance",
		"compliance: Erase a person",
		"compliance: Keep the receipt",
		"compliance: Restore after a purge",
		"compliance: Legal holds",
		"compliance: Scope of a hold",
		"compliance: Keep rows for seven years",
		"compliance: Archive held rows",
	}},
	{"space", manageSpace, []string{
		"cluster: Changing the scheme",
		"disks: Freeing space",
		"node: Merges",
		"storage-tiers: Storage tiers and archives",
		"storage-tiers: Storage policies",
		"storage-tiers: Buckets",
		"storage-tiers: Costs",
	}},
	{"diagnosis", diagnose, []string{
		"gateway: S3 and Iceberg gateway",
		"gateway: Running the gateway",
		"gateway: Access keys",
		"monitoring: Monitoring",
		"monitoring: The status",
		"monitoring: In scripts",
		"monitoring: Metrics and alerts",
		"monitoring: Probes",
		"monitoring: Queries",
		"monitoring: Logs",
		"monitoring: Profiles",
		"troubleshooting: Suspended jobs",
		"troubleshooting: Checking a machine",
		"troubleshooting: Reporting a bug",
	}},
	{"mount", mountInBackground, []string{
		"mount-service: Mounting at boot",
		"mount-service: In the background",
		"mount-service: fstab",
		"mount-service: Listing mounts",
	}},
	{"quorum", recoverQuorum, []string{
		"recovery: Disaster recovery",
		"recovery: Recovering from quorum loss",
	}},
	{"entry", recoverBeforeEntry, []string{"recovery: An entry that cannot be applied"}},
	{"catalog", recoverFromDisks, []string{"recovery: Recovering the catalog from disks"}},
	{"checkpoint", recoverFromCheckpoint, []string{
		"recovery: From an exported checkpoint",
		"recovery: Rows newer than the checkpoint",
	}},
}

// otherSections has the sections with commands that TestAgedProcedures does not run, by the reason.
var otherSections = map[string][]string{
	"TestAgedDrill": {
		"backup: Restoring a cluster",
		"backup: An interrupted restore",
		"backup: What is missing or suspended",
		"backup: Backups of the new cluster",
		"cluster: Creating a cluster",
	},
	"TestAgedJoinAndReplacement":           {"cluster: Adding, removing and replacing nodes"},
	"TestBackupInGlacier":                  {"backup: Glacier"},
	"TestDivergedReplicaStopsAndIsRebuilt": {"recovery: A diverged catalog"},
	"TestGatewayWithAUsersToken":           {"gateway: A gateway on each worker"},
	"TestIdleColdDisksGetNoWrites":         {"storage-tiers: Idle disks"},
	"TestLeapExpiresNothing":               {"troubleshooting: A leap of the clock"},
	"TestLostDirLosesNoCommit":             {"recovery: The only voter"},
	"TestOneLoginForTwoRegions":            {"compliance: Keep data in its region"},
	"TestOneUserLeavesRoomForDefinitions":  {"quotas: Room for definitions"},
	"TestQuotaRightsAndListings":           {"quotas: Set a quota for a schema"},
	"the suite release tests it":           {"install: The files of a release"},
	"the suite platforms tests it":         {"install: Laptops and arm64"},
	"need root or systemd; the suites deploy and mount run them on a new lake": {
		"install: Installing Tarn",
		"install: Disks",
		"install: A cluster with Ansible",
		"install: A cluster without Ansible",
		"install: The tarball",
		"mount-service: systemd",
		"upgrade: Installing the new release",
	},
	"are references, whose commands belong to other procedures": {
		"cluster: Ports and zones",
		"compliance: Answer an auditor",
		"compliance: Limits of erasure",
		"compliance: Limits of legal holds",
		"disks: How data moves",
		"disks: Limits",
		"encryption: Coverage",
		"memory: Memory",
		"memory: Inside the node",
		"production: Checklist",
		"troubleshooting: Troubleshooting",
		"troubleshooting: A node does not start, or stops",
		"troubleshooting: A command or query fails",
		"troubleshooting: The status or the log reports a problem",
		"troubleshooting: Panics",
	},
}

// TestAgedProcedures runs each procedure on its own copy of the lake.
func TestAgedProcedures(t *testing.T) {
	size := agedSize(t)
	for _, p := range procedures {
		t.Run(p.name, func(t *testing.T) { runProcedure(t, size, p.run) })
	}
}

// TestEachProcedureHasATest fails for a section of docs/operations that has an example or a command, but no test.
func TestEachProcedureHasATest(t *testing.T) {
	var listed []string
	for _, p := range procedures {
		listed = append(listed, p.sections...)
	}
	for _, names := range otherSections {
		listed = append(listed, names...)
	}

	sections := operationsSections()
	for _, name := range listed {
		if sections[name] == "" {
			t.Errorf("the section %q does not exist, or is listed twice", name)
		}
		delete(sections, name)
	}
	for name, text := range sections {
		if strings.Contains(text, "```") || strings.Contains(text, "`tarn ") {
			t.Errorf("the section %q has no test; add it to procedures", name)
		}
	}
}

// TestEachCommandIsInAScript fails for a command in docs/operations that no script runs on the aged lake. So a new
// step in an old section needs a test too.
func TestEachCommandIsInAScript(t *testing.T) {
	var scripts string
	for _, path := range append(kit.Must(filepath.Glob("aged_procedure_*_test.go")), "aged_drill_test.go") {
		scripts += string(kit.Must(os.ReadFile(path)))
	}
	reference := string(kit.Must(os.ReadFile(kit.Path("docs", "reference", "cli.md"))))
	headings := regexp.MustCompile(`(?m)^### (tarn .*)$`).FindAllStringSubmatch(reference, -1)
	if len(headings) == 0 {
		t.Fatal("the reference lists no commands")
	}

	sections := operationsSections()
	for _, heading := range headings {
		command := heading[1]
		needsSourceDatabase := strings.HasPrefix(command, "tarn sync")
		if strings.Contains(scripts, command) || needsSourceDatabase {
			continue
		}
		for name, text := range sections {
			if strings.Contains(text, command) {
				t.Errorf("no procedure runs %q of the section %q", command, name)
			}
		}
	}
}

// operationsSections returns the text of each section in docs/operations, by "page: heading".
func operationsSections() map[string]string {
	sections := map[string]string{}
	for _, path := range kit.Must(filepath.Glob(kit.Path("docs", "operations", "*.md"))) {
		page := strings.TrimSuffix(filepath.Base(path), ".md")
		name := page
		inExample := false
		for line := range strings.Lines(string(kit.Must(os.ReadFile(path)))) {
			if strings.HasPrefix(line, "```") {
				inExample = !inExample
			}
			if strings.HasPrefix(line, "#") && !inExample {
				name = page + ": " + strings.Trim(line, "# \n")
			}
			sections[name] += line
		}
	}
	return sections
}
