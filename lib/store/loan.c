#include "store/loan.h"

#include "store/staged_ring.h"

/* The ring's loan is never above that of the retire list, which lasts longer. */
bool
loan_take(struct shard *shard, uint32_t writes)
{
	struct retire_list *retired = &shard->retired;

	if (retired->loan + writes > (uint64_t)LOAN_GROUPS * shard->step_keys_max)
		return false;
	retired->loan += writes;
	retired->limit += writes;
	retired->capacity += writes;
	return !shard->staging || staged_borrow(shard->staging, writes);
}

void
loan_repay(struct shard *shard)
{
	struct retire_list *retired = &shard->retired;
	const uint64_t usual = retired->limit - retired->overdraft - retired->loan;
	uint64_t kept = retired->chain.count + (shard->staged ? shard->staged->put - shard->staged->gone : 0);

	if (shard->staged)
		staged_repay(shard->staged);
	if (kept <= usual / 2 && !(shard->staged && shard->staged->loan > 0))
		kept = 0;
	if (kept >= retired->loan)
		return;
	retired->limit -= retired->loan - kept;
	retired->capacity -= retired->loan - kept;
	retired->loan = kept;
}
