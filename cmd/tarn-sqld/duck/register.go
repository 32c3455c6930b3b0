package duck

// DuckDB loads extensions in the order of their registration, and keeps the first cast for each pair of types. Some of
// timeCasts must replace those of the extension ICU, which the Go bindings register in an init function. So a C
// constructor registers Tarn's extension, before any Go code runs. A failure makes Open fail.

/*
#include "api_v2.h"

void tarnLoad(extension_input *);

static int32_t describe_extension(descriptor *d) {
	d->version = 1;
	d->name = "tarn";
	d->api_version = "v2.0.0";
	d->entry_v2 = tarnLoad;
	return 0;
}

__attribute__((constructor)) static void register_extension(void) {
	duckdb_register_static_extension(describe_extension);
}
*/
import "C"
