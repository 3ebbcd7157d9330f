#include "libcore/os/mapped_bits.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

/* futex(2): FUTEX_WAKE_OP applies an operation to its second word. The operand has 12 bits, so it names one bit by its number. */
bool es_set_mapped_bits(_Atomic uint32_t *word, uint32_t bits) {
    for (uint32_t missing = bits & ~*word; missing != 0; missing &= missing - 1) {
        const uint32_t set_bit =
            FUTEX_OP((uint32_t)(FUTEX_OP_OR | FUTEX_OP_OPARG_SHIFT), (uint32_t)__builtin_ctz(missing), 0u, 0u);
        if (syscall(SYS_futex, word, FUTEX_WAKE_OP, 0, NULL, word, set_bit) < 0)
            return false;
    }
    return true;
}
