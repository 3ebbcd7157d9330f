/* Made by "make start-order". */
SECTIONS { .text.start : {
*(.text.startup* .text.main .text.XXH_INLINE_XXH3_64bits .text.XXH_INLINE_XXH3_64bits.* .text.XXH_INLINE_XXH3_64bits_withSeed
.text.XXH_INLINE_XXH3_64bits_withSeed.* .text.add .text.add.* .text.add_batch .text.add_batch.* .text.add_bytes .text.add_bytes.* .text.add_keys
.text.add_keys.* .text.add_name .text.add_name.* .text.add_options .text.add_options.* .text.add_pair .text.add_pair.* .text.add_quoted
.text.add_quoted.* .text.add_text .text.add_text.* .text.add_to_batch .text.add_to_batch.* .text.adopt_boot_id .text.adopt_boot_id.* .text.append
.text.append.* .text.append_alone .text.append_alone.* .text.append_and_wait .text.append_and_wait.* .text.ask_kernel .text.ask_kernel.*
.text.attempt .text.attempt.* .text.await .text.await.* .text.begin_value .text.begin_value.* .text.check_events .text.check_events.* .text.choose
.text.choose.* .text.cmd_add_configured_options .text.cmd_add_configured_options.* .text.cmd_alloc .text.cmd_alloc.* .text.cmd_append .text.cmd_append.*
.text.cmd_archive_where .text.cmd_archive_where.* .text.cmd_as_of_time .text.cmd_as_of_time.* .text.cmd_begin .text.cmd_begin.* .text.cmd_catch_signals
.text.cmd_catch_signals.* .text.cmd_check_argument .text.cmd_check_argument.* .text.cmd_check_past_archived .text.cmd_check_past_archived.* .text.cmd_choice
.text.cmd_choice.* .text.cmd_client_variable .text.cmd_client_variable.* .text.cmd_command_line .text.cmd_command_line.* .text.cmd_config .text.cmd_config.*
.text.cmd_config_error .text.cmd_config_error.* .text.cmd_config_read_environment .text.cmd_config_read_environment.* .text.cmd_config_read_file
.text.cmd_config_read_file.* .text.cmd_config_source_of .text.cmd_config_source_of.* .text.cmd_config_store_entry .text.cmd_config_store_entry.*
.text.cmd_config_value .text.cmd_config_value.* .text.cmd_config_value_in .text.cmd_config_value_in.* .text.cmd_connection_close .text.cmd_connection_close.*
.text.cmd_consistency_options .text.cmd_consistency_options.* .text.cmd_consistency_wait .text.cmd_consistency_wait.* .text.cmd_csv_check_options
.text.cmd_csv_check_options.* .text.cmd_csv_is_chosen .text.cmd_csv_is_chosen.* .text.cmd_csv_print_header .text.cmd_csv_print_header.*
.text.cmd_event_find_cause .text.cmd_event_find_cause.* .text.cmd_event_option .text.cmd_event_option.* .text.cmd_event_options_check
.text.cmd_event_options_check.* .text.cmd_event_options_release .text.cmd_event_options_release.* .text.cmd_find_option .text.cmd_find_option.*
.text.cmd_finish .text.cmd_finish.* .text.cmd_finish_printing .text.cmd_finish_printing.* .text.cmd_first .text.cmd_first.* .text.cmd_flag .text.cmd_flag.*
.text.cmd_give .text.cmd_give.* .text.cmd_grow .text.cmd_grow.* .text.cmd_has .text.cmd_has.* .text.cmd_input_read .text.cmd_input_read.*
.text.cmd_input_ready .text.cmd_input_ready.* .text.cmd_input_release .text.cmd_input_release.* .text.cmd_is_served .text.cmd_is_served.*
.text.cmd_key_accepts .text.cmd_key_accepts.* .text.cmd_key_find .text.cmd_key_find.* .text.cmd_last .text.cmd_last.* .text.cmd_leave_store
.text.cmd_leave_store.* .text.cmd_link_selected .text.cmd_link_selected.* .text.cmd_milliseconds_in .text.cmd_milliseconds_in.* .text.cmd_native_transform
.text.cmd_native_transform.* .text.cmd_number .text.cmd_number.* .text.cmd_number_in .text.cmd_number_in.* .text.cmd_open_directory .text.cmd_open_directory.*
.text.cmd_open_store .text.cmd_open_store.* .text.cmd_out_add .text.cmd_out_add.* .text.cmd_out_flush .text.cmd_out_flush.* .text.cmd_out_reserve
.text.cmd_out_reserve.* .text.cmd_output_is_for_people .text.cmd_output_is_for_people.* .text.cmd_output_is_json .text.cmd_output_is_json.*
.text.cmd_output_is_raw .text.cmd_output_is_raw.* .text.cmd_output_is_shaped .text.cmd_output_is_shaped.* .text.cmd_output_option .text.cmd_output_option.*
.text.cmd_pager_finish .text.cmd_pager_finish.* .text.cmd_parse .text.cmd_parse.* .text.cmd_parse_option .text.cmd_parse_option.* .text.cmd_parser_begin
.text.cmd_parser_begin.* .text.cmd_print_begin .text.cmd_print_begin.* .text.cmd_print_event .text.cmd_print_event.* .text.cmd_print_for_people
.text.cmd_print_for_people.* .text.cmd_print_lines .text.cmd_print_lines.* .text.cmd_process_begin .text.cmd_process_begin.* .text.cmd_progress_begin
.text.cmd_progress_begin.* .text.cmd_progress_end .text.cmd_progress_end.* .text.cmd_progress_update .text.cmd_progress_update.* .text.cmd_records_end
.text.cmd_records_end.* .text.cmd_remote_store_close .text.cmd_remote_store_close.* .text.cmd_report .text.cmd_report.* .text.cmd_report_failed_select
.text.cmd_report_failed_select.* .text.cmd_report_select .text.cmd_report_select.* .text.cmd_seen_begin .text.cmd_seen_begin.* .text.cmd_seen_clear
.text.cmd_seen_clear.* .text.cmd_seen_end .text.cmd_seen_end.* .text.cmd_select .text.cmd_select.* .text.cmd_select_as_of .text.cmd_select_as_of.*
.text.cmd_selection_option .text.cmd_selection_option.* .text.cmd_served_begin .text.cmd_served_begin.* .text.cmd_served_opened .text.cmd_served_opened.*
.text.cmd_start_tracing .text.cmd_start_tracing.* .text.cmd_stdout .text.cmd_stdout.* .text.cmd_store_entry .text.cmd_store_entry.* .text.cmd_store_is_remote
.text.cmd_store_is_remote.* .text.cmd_store_path .text.cmd_store_path.* .text.cmd_take_ranges .text.cmd_take_ranges.* .text.cmd_text .text.cmd_text.*
.text.cmd_tool_name .text.cmd_tool_name.* .text.cmd_transform_begin .text.cmd_transform_begin.* .text.cmd_transform_option .text.cmd_transform_option.*
.text.cmd_transform_wanted .text.cmd_transform_wanted.* .text.cmd_unescape_unit_instance .text.cmd_unescape_unit_instance.* .text.cmd_value .text.cmd_value.*
.text.cmd_value_of .text.cmd_value_of.* .text.cmd_was_given .text.cmd_was_given.* .text.cmd_write_behind_wait .text.cmd_write_behind_wait.*
.text.collect_keys .text.collect_keys.* .text.commit .text.commit.* .text.copy_plain .text.copy_plain.* .text.copy_texts .text.copy_texts.*
.text.count_lines .text.count_lines.* .text.current_version .text.current_version.* .text.decode_extent .text.decode_extent.* .text.draw_chance
.text.draw_chance.* .text.enter .text.enter.* .text.es_active_allocate .text.es_active_allocate.* .text.es_active_open .text.es_active_open.*
.text.es_active_prefill .text.es_active_prefill.* .text.es_append .text.es_append.* .text.es_append_check .text.es_append_check.* .text.es_append_check_dialect
.text.es_append_check_dialect.* .text.es_append_finish .text.es_append_finish.* .text.es_append_for_token .text.es_append_for_token.* .text.es_append_in_span
.text.es_append_in_span.* .text.es_append_locked .text.es_append_locked.* .text.es_append_release .text.es_append_release.* .text.es_append_take
.text.es_append_take.* .text.es_back_scan_init .text.es_back_scan_init.* .text.es_back_scan_next .text.es_back_scan_next.* .text.es_back_scan_release
.text.es_back_scan_release.* .text.es_batch_add_valid .text.es_batch_add_valid.* .text.es_batch_decode .text.es_batch_decode.* .text.es_batch_find_stream
.text.es_batch_find_stream.* .text.es_begin_appending .text.es_begin_appending.* .text.es_block_memory_free .text.es_block_memory_free.* .text.es_boot_id
.text.es_boot_id.* .text.es_buffer_add_string .text.es_buffer_add_string.* .text.es_buffer_grow .text.es_buffer_grow.* .text.es_buffer_release
.text.es_buffer_release.* .text.es_calloc .text.es_calloc.* .text.es_check_active .text.es_check_active.* .text.es_check_expected .text.es_check_expected.*
.text.es_check_last_segment .text.es_check_last_segment.* .text.es_check_place .text.es_check_place.* .text.es_check_poison .text.es_check_poison.*
.text.es_check_stands_alone .text.es_check_stands_alone.* .text.es_clock_us .text.es_clock_us.* .text.es_close .text.es_close.* .text.es_close_healed
.text.es_close_healed.* .text.es_combine_finish .text.es_combine_finish.* .text.es_combine_join .text.es_combine_join.* .text.es_combine_wanted
.text.es_combine_wanted.* .text.es_commit .text.es_commit.* .text.es_conditions_check .text.es_conditions_check.* .text.es_copies_release
.text.es_copies_release.* .text.es_cursor_open .text.es_cursor_open.* .text.es_cursor_prepared .text.es_cursor_prepared.* .text.es_cursor_use_threads
.text.es_cursor_use_threads.* .text.es_decompressed_close .text.es_decompressed_close.* .text.es_digits_parse .text.es_digits_parse.* .text.es_directory_active
.text.es_directory_active.* .text.es_directory_close .text.es_directory_close.* .text.es_directory_get .text.es_directory_get.* .text.es_directory_last
.text.es_directory_last.* .text.es_directory_open .text.es_directory_open.* .text.es_directory_places .text.es_directory_places.* .text.es_dup
.text.es_dup.* .text.es_end_appending .text.es_end_appending.* .text.es_erasure_watch_ask .text.es_erasure_watch_ask.* .text.es_erasure_watch_init
.text.es_erasure_watch_init.* .text.es_erasure_watch_look .text.es_erasure_watch_look.* .text.es_erasure_watch_release .text.es_erasure_watch_release.*
.text.es_event_wrong .text.es_event_wrong.* .text.es_explain_waiting .text.es_explain_waiting.* .text.es_fdatasync .text.es_fdatasync.* .text.es_fill_receipt
.text.es_fill_receipt.* .text.es_filter_init .text.es_filter_init.* .text.es_filter_judge .text.es_filter_judge.* .text.es_filter_keys .text.es_filter_keys.*
.text.es_filter_release .text.es_filter_release.* .text.es_framer_chain .text.es_framer_chain.* .text.es_framer_demand .text.es_framer_demand.*
.text.es_framer_end_frame .text.es_framer_end_frame.* .text.es_framer_fill .text.es_framer_fill.* .text.es_framer_finish .text.es_framer_finish.*
.text.es_framer_init .text.es_framer_init.* .text.es_framer_release .text.es_framer_release.* .text.es_fs_of .text.es_fs_of.* .text.es_fstat .text.es_fstat.*
.text.es_fstatat .text.es_fstatat.* .text.es_futex_wake .text.es_futex_wake.* .text.es_has_word .text.es_has_word.* .text.es_hash_index_clear
.text.es_hash_index_clear.* .text.es_hash_index_grow .text.es_hash_index_grow.* .text.es_hash_index_release .text.es_hash_index_release.*
.text.es_head_appended .text.es_head_appended.* .text.es_head_committed .text.es_head_committed.* .text.es_head_generation .text.es_head_generation.*
.text.es_head_open .text.es_head_open.* .text.es_head_poisoned .text.es_head_poisoned.* .text.es_head_refresh .text.es_head_refresh.* .text.es_head_state
.text.es_head_state.* .text.es_head_synced .text.es_head_synced.* .text.es_head_tombstones .text.es_head_tombstones.* .text.es_head_valid .text.es_head_valid.*
.text.es_head_wake_round .text.es_head_wake_round.* .text.es_horizon .text.es_horizon.* .text.es_horizon_is_whole .text.es_horizon_is_whole.*
.text.es_horizon_reaching .text.es_horizon_reaching.* .text.es_import_continuing_needs .text.es_import_continuing_needs.* .text.es_import_framer
.text.es_import_framer.* .text.es_import_is_unsorted .text.es_import_is_unsorted.* .text.es_import_open .text.es_import_open.* .text.es_import_set_dialect
.text.es_import_set_dialect.* .text.es_index_is_whole .text.es_index_is_whole.* .text.es_ingest_before_element .text.es_ingest_before_element.*
.text.es_ingest_continuing_needs .text.es_ingest_continuing_needs.* .text.es_ingest_init .text.es_ingest_init.* .text.es_ingest_next .text.es_ingest_next.*
.text.es_ingest_reached .text.es_ingest_reached.* .text.es_ingest_release .text.es_ingest_release.* .text.es_ingest_set_dialect .text.es_ingest_set_dialect.*
.text.es_input_add .text.es_input_add.* .text.es_input_advance .text.es_input_advance.* .text.es_input_lines .text.es_input_lines.* .text.es_input_release
.text.es_input_release.* .text.es_input_room .text.es_input_room.* .text.es_input_skip_marks .text.es_input_skip_marks.* .text.es_jq_close .text.es_jq_close.*
.text.es_jq_idle_end_all .text.es_jq_idle_end_all.* .text.es_jq_idle_store_opened .text.es_jq_idle_store_opened.* .text.es_jq_queue_release
.text.es_jq_queue_release.* .text.es_keeps_descriptor .text.es_keeps_descriptor.* .text.es_key_scan_release .text.es_key_scan_release.* .text.es_lead
.text.es_lead.* .text.es_learn_owner .text.es_learn_owner.* .text.es_list_dir .text.es_list_dir.* .text.es_live_add .text.es_live_add.* .text.es_live_back
.text.es_live_back.* .text.es_live_call .text.es_live_call.* .text.es_live_close .text.es_live_close.* .text.es_live_current .text.es_live_current.*
.text.es_live_entry .text.es_live_entry.* .text.es_live_find_stream .text.es_live_find_stream.* .text.es_live_keys_of .text.es_live_keys_of.*
.text.es_live_last .text.es_live_last.* .text.es_live_link .text.es_live_link.* .text.es_live_open .text.es_live_open.* .text.es_live_outgrows_memory
.text.es_live_outgrows_memory.* .text.es_live_pass .text.es_live_pass.* .text.es_live_prepare .text.es_live_prepare.* .text.es_live_put .text.es_live_put.*
.text.es_live_serves .text.es_live_serves.* .text.es_live_set_link .text.es_live_set_link.* .text.es_live_share .text.es_live_share.* .text.es_live_take
.text.es_live_take.* .text.es_lock_append .text.es_lock_append.* .text.es_lock_append_unless .text.es_lock_append_unless.* .text.es_malloc
.text.es_malloc.* .text.es_mapping_check .text.es_mapping_check.* .text.es_mapping_gives .text.es_mapping_gives.* .text.es_mark_find .text.es_mark_find.*
.text.es_members_check .text.es_members_check.* .text.es_members_init .text.es_members_init.* .text.es_memory_grants .text.es_memory_grants.*
.text.es_merge_init .text.es_merge_init.* .text.es_merge_next .text.es_merge_next.* .text.es_merge_release .text.es_merge_release.* .text.es_mmap
.text.es_mmap.* .text.es_monotonic_ms .text.es_monotonic_ms.* .text.es_munmap .text.es_munmap.* .text.es_must_roll .text.es_must_roll.* .text.es_new_handle
.text.es_new_handle.* .text.es_no_readahead .text.es_no_readahead.* .text.es_notices_check_query .text.es_notices_check_query.* .text.es_number_print
.text.es_number_print.* .text.es_object_add_json .text.es_object_add_json.* .text.es_open_directory .text.es_open_directory.* .text.es_open_lock
.text.es_open_lock.* .text.es_open_store_directory .text.es_open_store_directory.* .text.es_openat .text.es_openat.* .text.es_openat_stat
.text.es_openat_stat.* .text.es_opendirat .text.es_opendirat.* .text.es_parse_expectation .text.es_parse_expectation.* .text.es_parse_expected
.text.es_parse_expected.* .text.es_parse_number .text.es_parse_number.* .text.es_parse_pair .text.es_parse_pair.* .text.es_parse_text
.text.es_parse_text.* .text.es_pattern_init .text.es_pattern_init.* .text.es_pattern_release .text.es_pattern_release.* .text.es_pid .text.es_pid.*
.text.es_pipeline_close .text.es_pipeline_close.* .text.es_pipeline_open .text.es_pipeline_open.* .text.es_pipeline_submit .text.es_pipeline_submit.*
.text.es_place_remember .text.es_place_remember.* .text.es_pool_release .text.es_pool_release.* .text.es_pread .text.es_pread.* .text.es_predicate_close
.text.es_predicate_close.* .text.es_publish_appended .text.es_publish_appended.* .text.es_publish_synced .text.es_publish_synced.* .text.es_put_end
.text.es_put_end.* .text.es_put_json .text.es_put_json.* .text.es_put_key .text.es_put_key.* .text.es_put_number .text.es_put_number.* .text.es_put_object
.text.es_put_object.* .text.es_put_receipt .text.es_put_receipt.* .text.es_put_receipt_members .text.es_put_receipt_members.* .text.es_put_text
.text.es_put_text.* .text.es_pwrite .text.es_pwrite.* .text.es_random .text.es_random.* .text.es_read_ahead_free .text.es_read_ahead_free.*
.text.es_read_ahead_leave .text.es_read_ahead_leave.* .text.es_reader_close .text.es_reader_close.* .text.es_reader_grow .text.es_reader_grow.*
.text.es_reader_result .text.es_reader_result.* .text.es_reader_set .text.es_reader_set.* .text.es_realloc .text.es_realloc.* .text.es_reserve_memory
.text.es_reserve_memory.* .text.es_round_begin .text.es_round_begin.* .text.es_rows_release .text.es_rows_release.* .text.es_scan_init .text.es_scan_init.*
.text.es_scan_next .text.es_scan_next.* .text.es_scan_release .text.es_scan_release.* .text.es_seal_rolled .text.es_seal_rolled.* .text.es_sealer_stop
.text.es_sealer_stop.* .text.es_segment_covers .text.es_segment_covers.* .text.es_segment_descriptor .text.es_segment_descriptor.* .text.es_segment_grow
.text.es_segment_grow.* .text.es_segment_is_open .text.es_segment_is_open.* .text.es_segment_list .text.es_segment_list.* .text.es_segment_list_until
.text.es_segment_list_until.* .text.es_segment_map .text.es_segment_map.* .text.es_segment_name .text.es_segment_name.* .text.es_segment_open
.text.es_segment_open.* .text.es_segment_open_file .text.es_segment_open_file.* .text.es_segment_path .text.es_segment_path.* .text.es_segment_read
.text.es_segment_read.* .text.es_segment_read_header .text.es_segment_read_header.* .text.es_segment_read_walk .text.es_segment_read_walk.*
.text.es_segments_before .text.es_segments_before.* .text.es_select_explain .text.es_select_explain.* .text.es_select_init .text.es_select_init.*
.text.es_select_release .text.es_select_release.* .text.es_selection_finish .text.es_selection_finish.* .text.es_selection_take .text.es_selection_take.*
.text.es_set_guard .text.es_set_guard.* .text.es_set_patience .text.es_set_patience.* .text.es_settings_load .text.es_settings_load.*
.text.es_settings_parse .text.es_settings_parse.* .text.es_settings_print .text.es_settings_print.* .text.es_share_lock .text.es_share_lock.*
.text.es_sorter_close .text.es_sorter_close.* .text.es_source_event_init .text.es_source_event_init.* .text.es_store_time_check .text.es_store_time_check.*
.text.es_stream_filter_init .text.es_stream_filter_init.* .text.es_stream_filter_names .text.es_stream_filter_names.* .text.es_stream_filter_release
.text.es_stream_filter_release.* .text.es_stream_filter_wants .text.es_stream_filter_wants.* .text.es_stream_places .text.es_stream_places.*
.text.es_stream_version .text.es_stream_version.* .text.es_tail_load .text.es_tail_load.* .text.es_tail_pass .text.es_tail_pass.* .text.es_telemetry_is_wanted
.text.es_telemetry_is_wanted.* .text.es_tombstones_any .text.es_tombstones_any.* .text.es_tombstones_close .text.es_tombstones_close.* .text.es_tombstones_of
.text.es_tombstones_of.* .text.es_tombstones_open .text.es_tombstones_open.* .text.es_tombstones_open_some .text.es_tombstones_open_some.*
.text.es_tombstones_take .text.es_tombstones_take.* .text.es_try_lock .text.es_try_lock.* .text.es_try_lock_sync .text.es_try_lock_sync.*
.text.es_unlock .text.es_unlock.* .text.es_unlock_append .text.es_unlock_append.* .text.es_unlock_sync_quietly .text.es_unlock_sync_quietly.*
.text.es_uuid_parse .text.es_uuid_parse.* .text.es_uuid_print .text.es_uuid_print.* .text.es_version_cache_find .text.es_version_cache_find.*
.text.es_version_cache_holds .text.es_version_cache_holds.* .text.es_version_cache_keep .text.es_version_cache_keep.* .text.es_version_cache_places_at
.text.es_version_cache_places_at.* .text.es_version_cache_places_pass .text.es_version_cache_places_pass.* .text.es_view_check .text.es_view_check.*
.text.es_view_event .text.es_view_event.* .text.es_view_event_at .text.es_view_event_at.* .text.es_view_open .text.es_view_open.* .text.es_view_places
.text.es_view_places.* .text.es_view_read_at .text.es_view_read_at.* .text.es_view_stream .text.es_view_stream.* .text.es_window_expect
.text.es_window_expect.* .text.es_window_release .text.es_window_release.* .text.es_word_get .text.es_word_get.* .text.es_word_set .text.es_word_set.*
.text.es_write_frame .text.es_write_frame.* .text.es_writers_only .text.es_writers_only.* .text.esdb_append .text.esdb_append.* .text.esdb_archive_close
.text.esdb_archive_close.* .text.esdb_archive_cursor_close .text.esdb_archive_cursor_close.* .text.esdb_batch_clear .text.esdb_batch_clear.*
.text.esdb_batch_close .text.esdb_batch_close.* .text.esdb_batch_count .text.esdb_batch_count.* .text.esdb_batch_expect .text.esdb_batch_expect.*
.text.esdb_batch_open .text.esdb_batch_open.* .text.esdb_batch_size .text.esdb_batch_size.* .text.esdb_catch_up .text.esdb_catch_up.* .text.esdb_cursor_close
.text.esdb_cursor_close.* .text.esdb_cursor_explain .text.esdb_cursor_explain.* .text.esdb_cursor_next .text.esdb_cursor_next.* .text.esdb_cursor_position
.text.esdb_cursor_position.* .text.esdb_cursor_resume .text.esdb_cursor_resume.* .text.esdb_event_json .text.esdb_event_json.* .text.esdb_event_json_room
.text.esdb_event_json_room.* .text.esdb_exit_status .text.esdb_exit_status.* .text.esdb_import_close .text.esdb_import_close.* .text.esdb_import_open
.text.esdb_import_open.* .text.esdb_import_options_check .text.esdb_import_options_check.* .text.esdb_import_options_init .text.esdb_import_options_init.*
.text.esdb_import_put .text.esdb_import_put.* .text.esdb_import_room .text.esdb_import_room.* .text.esdb_on_notice .text.esdb_on_notice.* .text.esdb_open
.text.esdb_open.* .text.esdb_past_is_whole_archived .text.esdb_past_is_whole_archived.* .text.esdb_prefer_descriptors .text.esdb_prefer_descriptors.*
.text.esdb_query_init .text.esdb_query_init.* .text.esdb_set_checking .text.esdb_set_checking.* .text.esdb_span_end .text.esdb_span_end.*
.text.esdb_tally_close .text.esdb_tally_close.* .text.esdb_telemetry_is_on .text.esdb_telemetry_is_on.* .text.esdb_telemetry_main .text.esdb_telemetry_main.*
.text.extend .text.extend.* .text.fill .text.fill.* .text.fill_from_input .text.fill_from_input.* .text.find .text.find.* .text.find_end .text.find_end.*
.text.find_store .text.find_store.* .text.find_stream .text.find_stream.* .text.find_tombstones .text.find_tombstones.* .text.finish .text.finish.*
.text.fmt_bom .text.fmt_bom.* .text.fmt_container .text.fmt_container.* .text.fmt_digits_take .text.fmt_digits_take.* .text.fmt_envelope_scan
.text.fmt_envelope_scan.* .text.fmt_event_decode .text.fmt_event_decode.* .text.fmt_event_encode .text.fmt_event_encode.* .text.fmt_event_intact
.text.fmt_event_intact.* .text.fmt_event_keys_begin .text.fmt_event_keys_begin.* .text.fmt_event_keys_next .text.fmt_event_keys_next.* .text.fmt_event_len
.text.fmt_event_len.* .text.fmt_event_names .text.fmt_event_names.* .text.fmt_event_seal .text.fmt_event_seal.* .text.fmt_event_size .text.fmt_event_size.*
.text.fmt_frame_absent .text.fmt_frame_absent.* .text.fmt_frame_after .text.fmt_frame_after.* .text.fmt_frame_check .text.fmt_frame_check.*
.text.fmt_frame_decode .text.fmt_frame_decode.* .text.fmt_frame_encode .text.fmt_frame_encode.* .text.fmt_frame_find_events .text.fmt_frame_find_events.*
.text.fmt_head_check .text.fmt_head_check.* .text.fmt_hex_number .text.fmt_hex_number.* .text.fmt_hex_parse .text.fmt_hex_parse.* .text.fmt_hex_print
.text.fmt_hex_print.* .text.fmt_json_escape .text.fmt_json_escape.* .text.fmt_json_member .text.fmt_json_member.* .text.fmt_json_scan .text.fmt_json_scan.*
.text.fmt_link_decode .text.fmt_link_decode.* .text.fmt_link_encode .text.fmt_link_encode.* .text.fmt_live_entry_check .text.fmt_live_entry_check.*
.text.fmt_live_header_check .text.fmt_live_header_check.* .text.fmt_live_key_check .text.fmt_live_key_check.* .text.fmt_live_size .text.fmt_live_size.*
.text.fmt_mark_check .text.fmt_mark_check.* .text.fmt_marked_encoding .text.fmt_marked_encoding.* .text.fmt_segment_decode .text.fmt_segment_decode.*
.text.fmt_space .text.fmt_space.* .text.fmt_text .text.fmt_text.* .text.fmt_utf8_valid .text.fmt_utf8_valid.* .text.fmt_walk_init .text.fmt_walk_init.*
.text.fmt_walk_peek .text.fmt_walk_peek.* .text.fmt_word_decode .text.fmt_word_decode.* .text.fmt_word_encode .text.fmt_word_encode.* .text.forget
.text.forget.* .text.forget_header .text.forget_header.* .text.give_back .text.give_back.* .text.has_no_tombstones .text.has_no_tombstones.*
.text.head_is_old .text.head_is_old.* .text.initialize .text.initialize.* .text.is_path .text.is_path.* .text.is_whole .text.is_whole.* .text.join
.text.join.* .text.key_by_name .text.key_by_name.* .text.list .text.list.* .text.look .text.look.* .text.look_up .text.look_up.* .text.main .text.main.*
.text.make_room .text.make_room.* .text.named_stream .text.named_stream.* .text.next_candidate .text.next_candidate.* .text.next_json .text.next_json.*
.text.open_for_reading .text.open_for_reading.* .text.open_retrying .text.open_retrying.* .text.open_tombstones .text.open_tombstones.* .text.parse_printed
.text.parse_printed.* .text.places_once .text.places_once.* .text.plan .text.plan.* .text.print_receipts .text.print_receipts.* .text.problem_of
.text.problem_of.* .text.publish .text.publish.* .text.put_hex .text.put_hex.* .text.read_some .text.read_some.* .text.reader_init .text.reader_init.*
.text.reader_next .text.reader_next.* .text.renew .text.renew.* .text.same_file .text.same_file.* .text.scan_string_rest .text.scan_string_rest.*
.text.scan_value .text.scan_value.* .text.seal_frame .text.seal_frame.* .text.separate .text.separate.* .text.set .text.set.* .text.set_size
.text.set_size.* .text.settle .text.settle.* .text.skip_space_run .text.skip_space_run.* .text.stop .text.stop.* .text.stream_once .text.stream_once.*
.text.submit .text.submit.* .text.sv_close_decompressor .text.sv_close_decompressor.* .text.sv_detect_compression .text.sv_detect_compression.*
.text.sv_packets_release .text.sv_packets_release.* .text.swap .text.swap.* .text.sys_mmap .text.sys_mmap.* .text.sys_openat .text.sys_openat.*
.text.take .text.take.* .text.take_keys .text.take_keys.* .text.take_text .text.take_text.* .text.visible_by_head .text.visible_by_head.* .text.wait_for
.text.wait_for.* .text.was_copied .text.was_copied.* .text.watch_forks .text.watch_forks.* .text.without_incarnation .text.without_incarnation.*
.text.write_header .text.write_header.* .text.write_out .text.write_out.* .text.wrong_name .text.wrong_name.* .text.wrong_options .text.wrong_options.* )
*libc.a:_exit.o(.text .text.*) *libc.a:_itoa.o(.text .text.*) *libc.a:asprintf_chk.o(.text .text.*) *libc.a:basename.o(.text .text.*) *libc.a:brk.o(.text
.text.*) *libc.a:bsd-_setjmp.o(.text .text.*) *libc.a:cleanup_compat.o(.text .text.*) *libc.a:clock_gettime.o(.text .text.*) *libc.a:close.o(.text
.text.*) *libc.a:ctype-info.o(.text .text.*) *libc.a:cxa_atexit.o(.text .text.*) *libc.a:dl-debug.o(.text .text.*) *libc.a:dl-early_allocate.o(.text
.text.*) *libc.a:dl-find_object.o(.text .text.*) *libc.a:dl-load.o(.text .text.*) *libc.a:dl-lookup.o(.text .text.*) *libc.a:dl-object.o(.text .text.*)
*libc.a:dl-origin.o(.text .text.*) *libc.a:dl-reloc-static-pie.o(.text .text.*) *libc.a:dl-reloc.o(.text .text.*) *libc.a:dl-setup_hash.o(.text
.text.*) *libc.a:dl-support.o(.text .text.*) *libc.a:dl-tls.o(.text .text.*) *libc.a:dl-tls_init_tp.o(.text .text.*) *libc.a:dl-tunables.o(.text
.text.*) *libc.a:elision-conf.o(.text .text.*) *libc.a:errno-loc.o(.text .text.*) *libc.a:exit.o(.text .text.*) *libc.a:fcntl64.o(.text .text.*)
*libc.a:fcntl_nocancel.o(.text .text.*) *libc.a:fdatasync.o(.text .text.*) *libc.a:fstat64.o(.text .text.*) *libc.a:fstatat64.o(.text .text.*)
*libc.a:fstatfs64.o(.text .text.*) *libc.a:genops.o(.text .text.*) *libc.a:getdents64.o(.text .text.*) *libc.a:getenv.o(.text .text.*) *libc.a:getopt.o(.text
.text.*) *libc.a:getopt1.o(.text .text.*) *libc.a:getpid.o(.text .text.*) *libc.a:getrandom.o(.text .text.*) *libc.a:getrlimit64.o(.text
.text.*) *libc.a:init-first.o(.text .text.*) *libc.a:init-misc.o(.text .text.*) *libc.a:ioctl.o(.text .text.*) *libc.a:isatty.o(.text .text.*)
*libc.a:libc-cleanup.o(.text .text.*) *libc.a:libc-start.o(.text .text.*) *libc.a:libc-tls.o(.text .text.*) *libc.a:libc_early_init.o(.text .text.*)
*libc.a:libc_sigaction.o(.text .text.*) *libc.a:malloc.o(.text .text.*) *libc.a:memchr-avx2.o(.text .text.*) *libc.a:memchr.o(.text .text.*)
*libc.a:memcmp-avx2-movbe.o(.text .text.*) *libc.a:memcmp.o(.text .text.*) *libc.a:memcpy.o(.text .text.*) *libc.a:memmove-avx-unaligned-erms.o(.text
.text.*) *libc.a:memmove.o(.text .text.*) *libc.a:mempcpy.o(.text .text.*) *libc.a:memrchr.o(.text .text.*) *libc.a:memset-avx2-unaligned-erms.o(.text
.text.*) *libc.a:memset.o(.text .text.*) *libc.a:mmap64.o(.text .text.*) *libc.a:mprotect.o(.text .text.*) *libc.a:msort.o(.text .text.*)
*libc.a:open64.o(.text .text.*) *libc.a:openat64.o(.text .text.*) *libc.a:poll.o(.text .text.*) *libc.a:posix_fadvise64.o(.text .text.*)
*libc.a:pread64.o(.text .text.*) *libc.a:pthread_atfork.o(.text .text.*) *libc.a:pthread_cond_destroy.o(.text .text.*) *libc.a:pthread_cond_init.o(.text
.text.*) *libc.a:pthread_condattr_destroy.o(.text .text.*) *libc.a:pthread_condattr_init.o(.text .text.*) *libc.a:pthread_condattr_setclock.o(.text
.text.*) *libc.a:pthread_mutex_conf.o(.text .text.*) *libc.a:pthread_mutex_destroy.o(.text .text.*) *libc.a:pthread_mutex_init.o(.text .text.*)
*libc.a:pthread_mutex_lock.o(.text .text.*) *libc.a:pthread_mutex_unlock.o(.text .text.*) *libc.a:pthread_once.o(.text .text.*) *libc.a:pwrite64.o(.text
.text.*) *libc.a:rawmemchr.o(.text .text.*) *libc.a:read.o(.text .text.*) *libc.a:register-atfork.o(.text .text.*) *libc.a:sbrk.o(.text
.text.*) *libc.a:secure-getenv.o(.text .text.*) *libc.a:setenv.o(.text .text.*) *libc.a:setjmp.o(.text .text.*) *libc.a:sigaction.o(.text
.text.*) *libc.a:sigjmp.o(.text .text.*) *libc.a:snprintf_chk.o(.text .text.*) *libc.a:stat64.o(.text .text.*) *libc.a:statx.o(.text .text.*)
*libc.a:stpcpy.o(.text .text.*) *libc.a:strcasecmp.o(.text .text.*) *libc.a:strcasecmp_l.o(.text .text.*) *libc.a:strchr-avx2.o(.text .text.*)
*libc.a:strchr.o(.text .text.*) *libc.a:strchrnul-avx2.o(.text .text.*) *libc.a:strchrnul.o(.text .text.*) *libc.a:strcmp-avx2.o(.text .text.*)
*libc.a:strcmp.o(.text .text.*) *libc.a:strcpy.o(.text .text.*) *libc.a:strcspn-sse4.o(.text .text.*) *libc.a:strcspn.o(.text .text.*) *libc.a:strdup.o(.text
.text.*) *libc.a:strlen-avx2.o(.text .text.*) *libc.a:strlen.o(.text .text.*) *libc.a:strncase.o(.text .text.*) *libc.a:strncase_l.o(.text .text.*)
*libc.a:strncmp-avx2.o(.text .text.*) *libc.a:strncmp.o(.text .text.*) *libc.a:strncpy.o(.text .text.*) *libc.a:strnlen.o(.text .text.*) *libc.a:strops.o(.text
.text.*) *libc.a:strpbrk-sse4.o(.text .text.*) *libc.a:strpbrk.o(.text .text.*) *libc.a:strrchr-avx2.o(.text .text.*) *libc.a:strrchr.o(.text .text.*)
*libc.a:strsep.o(.text .text.*) *libc.a:strspn-sse4.o(.text .text.*) *libc.a:strspn.o(.text .text.*) *libc.a:strstr-sse2-unaligned.o(.text .text.*)
*libc.a:strstr.o(.text .text.*) *libc.a:strtoul.o(.text .text.*) *libc.a:strtoul_l.o(.text .text.*) *libc.a:syscall.o(.text .text.*) *libc.a:tcgetattr.o(.text
.text.*) *libc.a:vasprintf.o(.text .text.*) *libc.a:vfprintf-internal.o(.text .text.*) *libc.a:vsnprintf.o(.text .text.*) *libc.a:wcschr.o(.text .text.*)
*libc.a:wcslen.o(.text .text.*) *libc.a:wcsnlen.o(.text .text.*) *libc.a:wmemchr.o(.text .text.*) *libc.a:wmemset.o(.text .text.*) *libc.a:write.o(.text
.text.*)
} } INSERT BEFORE .text;
