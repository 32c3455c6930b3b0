// The states of the aggregates in aggregate.go start as zeros. These callbacks are in C, because DuckDB may call them
// for each row of a window.
#pragma once

#include <string.h>

#include "api_v2.h"

// aggregate_info is the user data of an aggregate. It starts like the result of keep, so kept and tarnDrop accept it.
typedef struct { uintptr_t op; uint64_t state_bytes; } aggregate_info;

static inline void size_state(handle info, handle *err) {
	void *data;
	if (duckdb_v2_aggregate_function_size_get_user_data(info, &data, err) == 0) {
		duckdb_v2_aggregate_function_size_set_state_size(info, ((aggregate_info *)data)->state_bytes, err);
	}
}

static inline void clear_states(handle info, handle *err) {
	void *data, **states;
	uint64_t count;
	if (duckdb_v2_aggregate_function_init_get_user_data(info, &data, err) != 0 ||
		duckdb_v2_aggregate_function_init_get_state_count(info, &count, err) != 0 ||
		duckdb_v2_aggregate_function_init_get_states(info, &states, err) != 0) {
		return;
	}
	for (uint64_t i = 0; i < count; i++) {
		memset(states[i], 0, ((aggregate_info *)data)->state_bytes);
	}
}

static inline int set_state_callbacks(handle function, handle *err) {
	return duckdb_v2_aggregate_function_set_size_callback(function, size_state, err) ||
		duckdb_v2_aggregate_function_set_init_callback(function, clear_states, err);
}
