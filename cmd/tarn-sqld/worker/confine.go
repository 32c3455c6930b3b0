package worker

// Landlock restricts only the calling thread and its future children. So the process enforces the node's ruleset in a
// constructor: after the shared libraries are loaded, and before Go or DuckDB start a thread.

/*
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

// From linux/landlock.h, which older systems lack.
enum { add_rule = 445, restrict_self = 446, path_beneath = 1, read_file = 4 };
struct rule { uint64_t access; int32_t fd; } __attribute__((packed));

// The descriptor stays open, or /proc could replace the inode that the rule names.
static void allow_reading(int ruleset, const char *path) {
	struct rule rule = {read_file, open(path, O_RDONLY | O_CLOEXEC)};
	syscall(add_rule, ruleset, path_beneath, &rule, 0); // fails if the path does not exist
}

__attribute__((constructor(101))) static void confine(void) {
	const char *number = getenv("TARN_LANDLOCK_FD");
	if (number == NULL) {
		return;
	}
	int ruleset = atoi(number);

	// DuckDB aborts if it cannot read the limits of its control group.
	allow_reading(ruleset, "/proc/self/cgroup");
	allow_reading(ruleset, "/sys/fs/cgroup");

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(restrict_self, ruleset, 0) != 0) {
		perror("tarn-sqld: cannot enforce the Landlock ruleset");
		_exit(1);
	}
	close(ruleset);
}
*/
import "C"
