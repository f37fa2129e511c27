#include "ring/mapping.h"

uint16_t mapping_mask = UINT16_MAX;

void
mapping_set_one_slot(bool has_one_slot)
{
	mapping_mask = has_one_slot ? 0 : UINT16_MAX;
}
