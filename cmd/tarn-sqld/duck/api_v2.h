// Version 2 of DuckDB's C API, which the Go bindings lack: from duckdb_static_extension.h and duckdb_v2.h. It is not
// stable yet, so compare these declarations after each upgrade. A failed call returns nonzero.
//
// Data chunks and vectors have the same handles in both versions of the API. Logical types do not.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

typedef void *handle;
typedef struct {
	uint32_t version;
	void *set_error, *internal;
	const char *name, *extension_version, *api_version;
	void *entry_cpp, *entry_v1, *entry_v2;
} descriptor;
typedef struct { void *get_api; handle extension, context, *err; } extension_input;
typedef struct { const char *ptr; uint64_t len; } str;
typedef struct { uintptr_t value; void *destroy, *equals; } opaque;
typedef struct { void *data, *validity, *selection; uint64_t count; } vector_view;
enum { invalid_input = 2001, out_of_range = 2003, conversion_error = 4001, divide_by_zero = 4006 };

int32_t duckdb_register_static_extension(void *describe);
int duckdb_v2_context_get_factory(handle, handle *factory, handle *err);
int duckdb_v2_context_get_config(handle, handle *config, handle *err);
int duckdb_v2_config_get_option_value(handle, const str *name, handle *value, int *scope, handle *err);
int duckdb_v2_value_get_varchar(handle, str *text, handle *err);
int duckdb_v2_value_destroy(handle *);
int duckdb_v2_factory_create_type_from_text(handle, const str *text, handle *type, handle *err);
int duckdb_v2_logical_type_destroy(handle *);
int duckdb_v2_cast_function_create(handle factory, handle *function, handle *err);
int duckdb_v2_cast_function_destroy(handle *);
int duckdb_v2_cast_function_set_source_type(handle, handle type, handle *err);
int duckdb_v2_cast_function_set_target_type(handle, handle type, handle *err);
int duckdb_v2_cast_function_set_implicit_cast_cost(handle, int64_t cost, handle *err);
int duckdb_v2_cast_function_set_user_data(handle, opaque *data, handle *err);
int duckdb_v2_cast_function_set_exec_callback(handle, void *callback, handle *err);
int duckdb_v2_extension_register_cast_function(handle, handle function, handle *err);
int duckdb_v2_cast_function_exec_get_user_data(handle, uintptr_t *value, handle *err);
int duckdb_v2_cast_function_exec_get_row_count(handle, uint64_t *count, handle *err);
int duckdb_v2_cast_function_exec_get_input(handle, handle *vector, handle *err);
int duckdb_v2_cast_function_exec_get_output(handle, handle *vector, handle *err);
int duckdb_v2_vector_flatten(handle, handle *err);
int duckdb_v2_vector_get_view(handle, vector_view *view, handle *err);
int duckdb_v2_vector_get_data_mutable(handle, void **data, handle *err);
int duckdb_v2_vector_flat_get_validity_mutable(handle, void **validity, handle *err);
int duckdb_v2_error_info_set_code(handle, int code);
int duckdb_v2_error_info_set_text(handle, const str *text);

int duckdb_v2_vector_get_logical_type(handle, handle *type, handle *err);
int duckdb_v2_logical_type_to_text(handle, char *text, uint64_t capacity, uint64_t *length, handle *err);
int duckdb_v2_value_create_bigint(handle factory, int64_t number, handle *value, handle *err);
int duckdb_v2_value_get_bigint(handle, int64_t *number, handle *err);
int duckdb_v2_value_is_null(handle, bool *is_null, handle *err);
int duckdb_v2_value_to_string(handle, char *text, uint64_t capacity, uint64_t *length, handle *err);
int duckdb_v2_qname_create(const str *parts, uint64_t count, handle *name, handle *err);
int duckdb_v2_qname_get_part_count(handle, uint64_t *count, handle *err);
int duckdb_v2_qname_get_part(handle, uint64_t index, str *part, handle *err);
int duckdb_v2_qname_destroy(handle *);

int duckdb_v2_custom_option_create(handle factory, handle *option, handle *err);
int duckdb_v2_custom_option_set_name(handle, const str *name, handle *err);
int duckdb_v2_custom_option_set_type(handle, handle type, handle *err);
int duckdb_v2_custom_option_set_default_value(handle, handle value, handle *err);
int duckdb_v2_custom_option_destroy(handle *);
int duckdb_v2_extension_register_custom_option(handle, handle option, handle *err);

int duckdb_v2_replacement_scan_create(handle factory, handle *scan, handle *err);
int duckdb_v2_replacement_scan_set_callback(handle, void *callback, handle *err);
int duckdb_v2_replacement_scan_destroy(handle *);
int duckdb_v2_extension_register_replacement_scan(handle, handle scan, handle *err);
int duckdb_v2_replacement_scan_get_name(handle, handle *name, handle *err);
int duckdb_v2_replacement_scan_set_function_name(handle, handle name, handle *err);
int duckdb_v2_replacement_scan_add_argument(handle, handle value, handle *err);

int duckdb_v2_table_function_create(handle factory, handle *function, handle *err);
int duckdb_v2_table_function_set_name(handle, const str *name, handle *err);
int duckdb_v2_table_function_get_signature(handle, handle *signature, handle *err);
int duckdb_v2_function_signature_add_parameter(handle, const str *name, handle type, handle, int kind, handle *err);
int duckdb_v2_table_function_set_projection_pushdown(handle, bool enable, handle *err);
int duckdb_v2_table_function_set_bind_callback(handle, void *callback, handle *err);
int duckdb_v2_table_function_set_filter_pushdown_callback(handle, void *callback, handle *err);
int duckdb_v2_table_function_set_init_global_callback(handle, void *callback, handle *err);
int duckdb_v2_table_function_set_init_local_callback(handle, void *callback, handle *err);
int duckdb_v2_table_function_set_exec_callback(handle, void *callback, handle *err);
int duckdb_v2_table_function_destroy(handle *);
int duckdb_v2_extension_register_table_function(handle, handle function, handle *err);

int duckdb_v2_function_bind_get_arg_value(handle, uint64_t index, handle *value, handle *err);
int duckdb_v2_function_bind_set_bind_data(handle, opaque *data, handle *err);
int duckdb_v2_table_function_bind_add_result_column(handle, const str *name, handle type, handle *err);
int duckdb_v2_table_function_bind_set_cardinality(handle, uint64_t rows, bool is_exact, handle *err);
int duckdb_v2_table_function_filter_pushdown_get_bind_data(handle, void **data, handle *err);
int duckdb_v2_table_function_filter_pushdown_get_filter_count(handle, uint64_t *count, handle *err);
int duckdb_v2_table_function_filter_pushdown_get_filter(handle, uint64_t index, handle *filter, handle *err);
int duckdb_v2_table_function_filter_pushdown_get_column_index(handle, uint64_t index, uint64_t *column, handle *err);
int duckdb_v2_table_function_init_global_get_bind_data(handle, void **data, handle *err);
int duckdb_v2_table_function_init_global_get_column_count(handle, uint64_t *count, handle *err);
int duckdb_v2_table_function_init_global_get_column_index(handle, uint64_t index, uint64_t *column, handle *err);
int duckdb_v2_table_function_init_global_set_global_state(handle, opaque *state, handle *err);
int duckdb_v2_table_function_init_global_set_max_threads(handle, uint64_t threads, handle *err);
int duckdb_v2_table_function_init_local_get_global_state(handle, void **state, handle *err);
int duckdb_v2_table_function_init_local_set_local_state(handle, opaque *state, handle *err);
int duckdb_v2_table_function_exec_get_local_state(handle, void **state, handle *err);
int duckdb_v2_table_function_exec_get_output_chunk(handle, handle *chunk, handle *err);

int duckdb_v2_factory_create_type_from_id(handle, int id, void *, void *, uint64_t count, handle *type, handle *err);
int duckdb_v2_function_signature_set_return_type(handle, handle type, handle *err);
int duckdb_v2_function_bind_get_user_data(handle, void **data, handle *err);
int duckdb_v2_function_bind_get_arg_type(handle, uint64_t index, handle *type, handle *err);
int duckdb_v2_vector_reference(handle, handle source, handle *err);

int duckdb_v2_scalar_function_create(handle factory, handle *function, handle *err);
int duckdb_v2_scalar_function_set_name(handle, const str *name, handle *err);
int duckdb_v2_scalar_function_get_signature(handle, handle *signature, handle *err);
int duckdb_v2_scalar_function_set_user_data(handle, opaque *data, handle *err);
int duckdb_v2_scalar_function_set_property(handle, int key, int value, handle *err);
int duckdb_v2_scalar_function_set_resolve_types_callback(handle, void *callback, handle *err);
int duckdb_v2_scalar_function_set_exec_callback(handle, void *callback, handle *err);
int duckdb_v2_scalar_function_resolve_types_set_return_type(handle, handle type, handle *err);
int duckdb_v2_scalar_function_exec_get_user_data(handle, void **data, handle *err);
int duckdb_v2_scalar_function_exec_get_row_count(handle, uint64_t *count, handle *err);
int duckdb_v2_scalar_function_exec_get_arg(handle, uint64_t index, handle *vector, handle *err);
int duckdb_v2_scalar_function_exec_get_result(handle, handle *vector, handle *err);
int duckdb_v2_scalar_function_destroy(handle *);
int duckdb_v2_extension_register_scalar_function(handle, handle function, handle *err);

int duckdb_v2_aggregate_function_create(handle factory, handle *function, handle *err);
int duckdb_v2_aggregate_function_set_name(handle, const str *name, handle *err);
int duckdb_v2_aggregate_function_get_signature(handle, handle *signature, handle *err);
int duckdb_v2_aggregate_function_set_user_data(handle, opaque *data, handle *err);
int duckdb_v2_aggregate_function_set_bind_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_set_size_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_set_init_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_set_update_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_set_combine_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_set_finalize_callback(handle, void *callback, handle *err);
int duckdb_v2_aggregate_function_bind_set_return_type(handle, handle type, handle *err);
int duckdb_v2_aggregate_function_size_get_user_data(handle, void **data, handle *err);
int duckdb_v2_aggregate_function_size_set_state_size(handle, uint64_t size, handle *err);
int duckdb_v2_aggregate_function_init_get_user_data(handle, void **data, handle *err);
int duckdb_v2_aggregate_function_init_get_state_count(handle, uint64_t *count, handle *err);
int duckdb_v2_aggregate_function_init_get_states(handle, void ***states, handle *err);
int duckdb_v2_aggregate_function_update_get_bind_data(handle, void **data, handle *err);
int duckdb_v2_aggregate_function_update_get_row_count(handle, uint64_t *count, handle *err);
int duckdb_v2_aggregate_function_update_get_arg(handle, uint64_t index, handle *vector, handle *err);
int duckdb_v2_aggregate_function_update_get_states(handle, void ***states, handle *err);
int duckdb_v2_aggregate_function_combine_get_bind_data(handle, void **data, handle *err);
int duckdb_v2_aggregate_function_combine_get_state_count(handle, uint64_t *count, handle *err);
int duckdb_v2_aggregate_function_combine_get_sources(handle, void ***states, handle *err);
int duckdb_v2_aggregate_function_combine_get_targets(handle, void ***states, handle *err);
int duckdb_v2_aggregate_function_finalize_get_bind_data(handle, void **data, handle *err);
int duckdb_v2_aggregate_function_finalize_get_state_count(handle, uint64_t *count, handle *err);
int duckdb_v2_aggregate_function_finalize_get_states(handle, void ***states, handle *err);
int duckdb_v2_aggregate_function_finalize_get_result(handle, handle *vector, handle *err);
int duckdb_v2_aggregate_function_finalize_get_result_offset(handle, uint64_t *offset, handle *err);
int duckdb_v2_aggregate_function_destroy(handle *);
int duckdb_v2_extension_register_aggregate_function(handle, handle function, handle *err);

int duckdb_v2_expression_get_type(handle, int *kind, handle *err);
int duckdb_v2_expression_get_return_type(handle, handle *type, handle *err);
int duckdb_v2_expression_get_child_count(handle, uint64_t *count, handle *err);
int duckdb_v2_expression_get_child(handle, uint64_t index, handle *child, handle *err);
int duckdb_v2_expression_constant_get_value(handle, handle *value, handle *err);
int duckdb_v2_expression_column_ref_get_index(handle, uint64_t *index, handle *err);
int duckdb_v2_expression_function_get_name(handle, str *name, handle *err);
int duckdb_v2_expression_cast_get_mode(handle, int *mode, handle *err);

// DuckDB combines x >= 1 AND x < 9 into a BETWEEN, and the C API does not say which bounds it includes. These static
// methods of the C++ class BoundBetweenExpression do. If an upgrade changes their parameters, the program does not link.
bool _ZN6duckdb22BoundBetweenExpression14LowerInclusiveERKNS_23BoundFunctionExpressionE(handle);
bool _ZN6duckdb22BoundBetweenExpression14UpperInclusiveERKNS_23BoundFunctionExpressionE(handle);

static inline bool includes_lower_bound(handle between) {
	return _ZN6duckdb22BoundBetweenExpression14LowerInclusiveERKNS_23BoundFunctionExpressionE(between);
}

static inline bool includes_upper_bound(handle between) {
	return _ZN6duckdb22BoundBetweenExpression14UpperInclusiveERKNS_23BoundFunctionExpressionE(between);
}
