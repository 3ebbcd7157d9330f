/* combine.pml - a SPIN model of flat combining (libcore/append/flat_combining.c; FORMAT.md section 10, "Combining").
 * commit.pml models what happens after a frame is written; here a write is atomic and durable.
 *
 * What is modelled
 *   NP writers, each with its own request. They publish it, wait, become the combiner (if there is none, or at any
 *   time, as a late or preferred one does), withdraw if the append lock is unavailable or get "unknown" if it is too late to withdraw, and append
 *   a refused request on their own. A combiner's write may fail (a full disk). kill -9 can occur between any two
 *   steps; another process then reuses the dead writer's request. With EXPECTS, all events are of one stream, and each
 *   expects the version that its writer saw before it asked.
 *
 * Invariants
 *   C1  an event is never in the log twice
 *   C2  an acknowledged event is in the log
 *   C3  an event reported as "nothing was written" is not in the log, and never will be
 *   C4  a dead writer's event does not appear once its request has a new owner
 *   C5  no deadlock (SPIN would report "invalid end state")
 *   C6  an event is written only at the version that it expects
 *   C7  a conflict is reported only if the stream has moved on, by another event
 *
 * The rules, each with a switch that breaks it:
 *   BUG_AGAIN     a writer whose request was taken by a dead combiner appends without looking for the event
 *   BUG_MARKLATE  a request is marked taken after the frame was written
 *   BUG_NOLOCK    a taken request is abandoned without the append lock, while its combiner may be alive
 *   BUG_COPY      the combiner reads the state and marks it in two steps; the writer withdraws in between
 *   BUG_CLAIM     a dead writer's request gets its new owner without the append lock
 *   BUG_NOLATE    no writer takes over as combiner while the combiner mark is set
 *   BUG_REUSE     a writer that got "unknown" reuses the request that a stopped combiner still holds
 *   BUG_BLIND     a request is compared with the log, but not with the requests before it in the frame
 *   BUG_PHANTOM   a conflict with an earlier request counts although their frame was not written
 */
#if defined(BUG_BLIND) || defined(BUG_PHANTOM)
#define EXPECTS
#endif
#ifndef NP
#define NP 2
#endif
#ifndef EVENTS
#define EVENTS 3
#endif
#ifndef KILLS
#define KILLS 1
#endif

#define NONE 0
#define WAITS 1
#define TAKEN 2
#define ANSWERED 3
#define REFUSED 4 /* answered: nothing was written */
#define LOST 5    /* no answer that counts */
#define CONFLICT 6

byte version, expected[EVENTS + 1]; /* the number of events in the log, and that which each event expects */
#ifdef EXPECTS
#define meets(x, v) (expected[x] == (v))
#else
#define meets(x, v) true
#endif

byte state[NP + 1], wanted[NP + 1]; /* the requests */
bit made[NP + 1];
bit combiner;
byte append_lock; /* the owner; the kernel releases the lock when it dies */

bit kill[NP + 1], busy[NP + 1];
byte kills = KILLS, next_event = 1;

/* ghosts */
byte in_log[EVENTS + 1];
bit disowned[EVENTS + 1]; /* C3, C4: it must never appear now */

inline lock() {
    atomic { append_lock == 0 -> append_lock = p }
}

inline write(x) {
    assert(in_log[x] == 0); /* C1 */
    assert(!disowned[x]);   /* C3 C4 */
    assert(meets(x, version)); /* C6 */
    in_log[x]++;
    version++
}

/* Append lock held. batch[i]: the event that was copied from request i. */
inline combine() {
    i = 1;
    do
    :: i <= NP ->
        if
        :: made[i] ->
            made[i] = 0;
#ifdef BUG_COPY
            if
            :: state[i] == WAITS ->
                batch[i] = wanted[i];
                state[i] = TAKEN
            :: else
            fi
#else
            if
            :: atomic {
                   state[i] == WAITS ->
#ifndef BUG_MARKLATE
                   state[i] = TAKEN;
#endif
                   batch[i] = wanted[i]
               }
            :: else
            fi
#endif
        :: else
        fi;
        i++
    :: else -> break
    od;
    atomic { /* judge_parts */
        i = 1;
        next = version;
        do
        :: i <= NP ->
            if
            :: batch[i] != 0 && !meets(batch[i], next) -> unmet[i] = 1
#ifndef BUG_BLIND
            :: batch[i] != 0 && meets(batch[i], next) -> next++
#endif
            :: else
            fi;
            i++
        :: else -> break
        od;
        i = 0;
        next = 0
    };
    if
    :: no_space = 1 /* ENOSPC */
    :: d_step { /* one frame */
           i = 1;
           do
           :: i <= NP ->
               if
               :: batch[i] != 0 && !unmet[i] -> write(batch[i])
               :: else
               fi;
               i++
           :: else -> break
           od;
           i = 0
       }
    fi;
    i = 1;
    do
    :: i <= NP ->
        if
        :: batch[i] != 0 ->
#ifdef BUG_PHANTOM
            state[i] = (unmet[i] -> CONFLICT : (no_space -> REFUSED : ANSWERED));
#else
            state[i] = (no_space -> REFUSED : (unmet[i] -> CONFLICT : ANSWERED));
#endif
            d_step {
                batch[i] = 0;
                unmet[i] = 0
            }
        :: else
        fi;
        i++
    :: else -> break
    od;
    atomic {
        i = 0;
        no_space = 0
    }
}

inline serve() {
    if
    :: lock();
#ifndef BUG_NOLOCK
       if
       :: state[p] == TAKEN -> state[p] = LOST
       :: else
       fi;
#endif
       combine();
       if
       :: state[p] == WAITS -> state[p] = REFUSED
       :: else
       fi;
       append_lock = 0
    :: append_lock != 0 -> /* timed out: withdraw */
       atomic {
           if
           :: state[p] == WAITS ->
               state[p] = NONE;
               disowned[wanted[p]] = 1
           :: state[p] == TAKEN -> unknown = 1
           :: else /* the answer has come meanwhile */
           fi
       }
    fi;
    combiner = 0
}

inline es_combine() {
    d_step {
        wanted[p] = e;
        state[p] = WAITS
    };
    made[p] = 1;
    do
    :: unknown || (state[p] != WAITS && state[p] != TAKEN) -> break
    :: else ->
        if
        :: atomic { combiner == 0 -> combiner = 1 };
           serve()
#ifndef BUG_NOLATE
        :: combiner != 0 -> serve() /* late */
#endif
        :: state[p] != WAITS && state[p] != TAKEN /* woken */
#ifdef BUG_NOLOCK
        :: state[p] == TAKEN -> state[p] = LOST
#endif
        fi
    od
}

/* A request that was abandoned, or whose process died: no combiner can run while this process holds the lock. */
inline claim() {
#ifndef BUG_CLAIM
    lock();
#endif
    d_step {
        disowned[wanted[p]] = 1;
        state[p] = NONE
    };
#ifndef BUG_CLAIM
    append_lock = 0
#endif
}

inline append_alone() {
    lock();
    if
#ifndef BUG_AGAIN
    :: state[p] == LOST && in_log[e] != 0 /* found by its id */
#endif
    :: else ->
        if
        :: meets(e, version) -> write(e)
        :: else -> state[p] = CONFLICT
        fi
    fi;
    append_lock = 0
}

proctype Writer(byte p) {
    byte e, i, next;
    bit unmet[NP + 1];
    byte batch[NP + 1];
    bit no_space, unknown;
end:
    do
    :: {
           atomic {
               next_event <= EVENTS && !kill[p] ->
               busy[p] = 1;
               e = next_event;
#ifdef EXPECTS
               expected[e] = version;
#endif
               next_event++
           };
           es_combine();
           if
           :: unknown ->
#ifndef BUG_REUSE
               claim();
#endif
               unknown = 0;
               goto told
           :: else
           fi;
           if
           :: state[p] == REFUSED || state[p] == LOST -> append_alone()
           :: else
           fi;
           if
           :: state[p] == CONFLICT ->
               assert(version != expected[e] && in_log[e] == 0); /* C7 */
               disowned[e] = 1
           :: else -> assert(state[p] == NONE || in_log[e] == 1) /* C2 */
           fi;
told:
           atomic {
               state[p] = NONE;
               busy[p] = 0;
               e = 0
           }
       } unless { /* another process replaces it */
           d_step {
               kill[p] ->
               kill[p] = 0;
               busy[p] = 0; /* its successor lives until it has asked */
               i = 1;
               do
               :: i <= NP ->
                   batch[i] = 0;
                   unmet[i] = 0;
                   i++
               :: else -> break
               od;
               i = 0;
               no_space = 0;
               unknown = 0;
               e = 0
           };
           claim()
       }
    od
}

proctype Environment() {
    byte i;
end:
    do
    :: atomic {
           kills > 0 ->
           i = 1;
           do
           :: i < NP -> i++
           :: break
           od;
           if
           :: busy[i] && !kill[i] ->
               kills--;
               kill[i] = 1;
               if
               :: append_lock == i -> append_lock = 0
               :: else
               fi
           :: else
           fi;
           i = 0
       }
    od
}

init {
    atomic {
        byte k = 1;
        do
        :: k <= NP ->
            run Writer(k);
            k++
        :: else -> break
        od;
        k = 0;
        run Environment()
    }
}
