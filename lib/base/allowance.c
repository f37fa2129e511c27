#include "base/allowance.h"

bool
allowance_check(struct allowance *allowance)
{
	if (allowance->left >= 0)
		allowance->check(allowance);
	return allowance->left >= 0;
}
