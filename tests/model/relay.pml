/* relay.pml - a SPIN model of how combiners pass their turn and wake the other writers ("whose turn it is" in
 * libcore/append/flat_combining.c). combine.pml shows that the log is right whoever combines at whatever time, so a mistake here
 * cannot lose an event. It would make writers sleep until their time-out.
 *
 * What is modelled
 *   NP writers make APPENDS appends between them, and any writer may stop appending for good. The futex has its value and its
 *   bits, and a wake-up of one sleeper may choose any. Combining is one step, since it happens under the append lock. Any
 *   combiner may become the preferred one. Nobody dies, and a sleep has no time-out.
 *
 * Invariant
 *   R1  every writer gets its answer without a time-out (otherwise SPIN reports "invalid end state")
 *
 * The rules, each with a switch that breaks it:
 *   BUG_NORELAY   a writer that was woken does not wake the others
 *   BUG_NOBODY    a combiner leaves the relay to a sleeper although it has found none
 *   BUG_NONEXT    whoever frees the turn wakes nobody to take it
 *   BUG_NOCOUNT   the turn is freed without changing the value of the futex
 */
#ifndef NP
#define NP 3
#endif
#ifndef APPENDS
#define APPENDS 3
#endif

#define AWAY 128       /* FMT_COMBINER_AWAY */
#define WAKE_NOBODY 64 /* FMT_WAKE_NOBODY */
#define ALL_BITS 255

byte combiner, preferred, round, to_wake;
byte appends = APPENDS;
byte made;           /* a bit for each writer whose request waits */
byte wake_bits[NP];  /* of its request */
byte sleeps_on[NP];  /* the bits with which it sleeps; 0: it is awake */
byte knows_wake;     /* a bit for each writer that has read the futex since its value last changed */

#define own_bit (1 << _pid)
#define own_turn (_pid + 1)
#define count_wake() knows_wake = 0

inline wake_all(mask) {
    d_step {
        for (i : 0 .. NP - 1) {
            sleeps_on[i] = (sleeps_on[i] & mask -> 0 : sleeps_on[i])
        };
        i = 0
    }
}

/* Sets `woke` if there was a sleeper. */
inline wake_one(mask) {
    atomic {
        woke = 1;
        if
        :: sleeps_on[0] & mask -> sleeps_on[0] = 0
        :: sleeps_on[1] & mask -> sleeps_on[1] = 0
#if NP > 2
        :: sleeps_on[2] & mask -> sleeps_on[2] = 0
#endif
        :: else -> woke = 0
        fi
    }
}

inline relay() {
    d_step { bits = to_wake; to_wake = 0 };
    if
    :: bits != 0 ->
        wake_all(bits);
        d_step { holder = combiner; bits = 0 };
        if
        :: atomic { (holder & AWAY) && combiner == holder -> combiner = 0; holder = 0 };
#ifndef BUG_NOCOUNT
            count_wake();
#endif
            if
#ifndef BUG_NONEXT
            :: made != 0 -> atomic { wake_one(ALL_BITS); woke = 0 }
#endif
            :: else
            fi
        :: else -> holder = 0
        fi
    :: else
    fi
}

/* Collects in `bits` those of the other writers that it answers. A writer whose request was answered while it waited for the
 * append lock may give up without combining. */
inline serve() {
    if
    :: d_step {
           round++;
           for (i : 0 .. NP - 1) {
               bits = (i != _pid && (made & (1 << i)) -> bits | wake_bits[i] : bits)
           };
           made = 0;
           i = 0
       }
    :: !(made & own_bit)
    fi
}

inline es_combine_finish() {
    if
    :: preferred = own_turn
    :: skip
    fi;
    combiner = (combiner == own_turn -> own_turn | AWAY : combiner);
    to_wake = to_wake | bits | WAKE_NOBODY;
    count_wake();
    wake_one(bits);
#ifdef BUG_NOBODY
    woke = bits != 0;
#endif
    if
    :: d_step { woke -> woke = 0; bits = 0 }
    :: else -> relay()
    fi
}

inline await_answer() {
    do
    :: knows_wake = knows_wake | own_bit;
       if
       :: !(made & own_bit) -> break
       :: else
       fi;
       holder = combiner; /* takes_turn */
       if
       :: preferred == own_turn -> d_step { combiner = own_turn; has_turn = 1; holder = 0 }
       :: else ->
           d_step {
               has_turn = (holder == 0 || holder == (own_turn | AWAY)) && combiner == holder;
               combiner = (has_turn -> own_turn : combiner);
               holder = 0
           }
       fi;
       if
       :: has_turn -> serve(); break
       :: else
       fi;
       sleeps_on[_pid] = (knows_wake & own_bit -> wake_bits[_pid] : 0); /* es_futex_wait */
       sleeps_on[_pid] == 0;
#ifndef BUG_NORELAY
       relay()
#endif
    od
}

active [NP] proctype Writer() {
    byte i, bits, holder;
    bit has_turn, woke;
    do
    :: d_step { appends > 0 -> appends--; wake_bits[_pid] = 1 << round };
       made = made | own_bit;
       await_answer();
       if
       :: d_step { has_turn -> has_turn = 0 };
          es_combine_finish()
       :: else
       fi
    :: break
    od
}
