# esdb-append with turns.c between it and the C library. The Makefile includes this file, and README.md says how to use it
# in the tree of a release.
ROTATORS := $(dir $(lastword $(MAKEFILE_LIST)))
IN_TURNS_CALLS := clock_gettime pthread_cond_clockwait pthread_cond_timedwait poll opendir statx open close pread

$(BUILD)/faults/append-in-turns: $(ROTATORS)turns.c $(COMPILED)/obj/cmd/esdb-append.o $(CMD_LIB) $(STATIC_LIB)
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(CC) -D_GNU_SOURCE $(CFLAGS_ALL) $(LDFLAGS_ALL) $(LINK_TOOL) -Wl,--gc-sections $(IN_TURNS_CALLS:%=-Wl,--wrap=%) -o $@ $^ \
	    $(call static_libs,$(TOOL_LIBS))
