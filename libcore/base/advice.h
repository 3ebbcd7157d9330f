/* advice.h: advice is written with options, and a process that answers HTTP requests spells them as parameters. */
#ifndef ES_BASE_ADVICE_H
#define ES_BASE_ADVICE_H

#define ES_ADVICE_ROOM 256

/* From now on "--from TIME" becomes "from=TIME". Call it before threads start. */
void es_advise_parameters(void);

/* The advice must not quote the user's text. A value is a word in capitals, or the word after --no-warn or --order. The result is `advice` or
 * `room`; that of the macro lives until the end of the block. */
const char *es_spell_advice(const char *advice, char room[ES_ADVICE_ROOM]);
#define ES_ADVICE(advice) es_spell_advice(advice, (char[ES_ADVICE_ROOM]){0})

#endif
