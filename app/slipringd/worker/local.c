#include "slipringd/worker/local.h"

#include <stdlib.h>

struct local {
	struct mailbox *mailbox;
	struct mail_pool mails;
};

struct local *
local_create(struct error *error)
{
	struct local *local = calloc(1, sizeof *local);

	if (!local ||
	    !mail_pool_init(&local->mails, MAIL_HOME_LOCAL, LOCAL_MAILS, sizeof(struct mail), MAIL_REPLY_MAX)) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the control plane's mails");
		free(local);
		return NULL;
	}
	local->mailbox = mailbox_create("local", 2 * LOCAL_MAILS, error);
	if (local->mailbox)
		return local;
	mail_pool_deinit(&local->mails);
	free(local);
	return NULL;
}

void
local_destroy(struct local *local)
{
	if (!local)
		return;
	mailbox_destroy(local->mailbox);
	mail_pool_deinit(&local->mails);
	free(local);
}

struct mail *
local_take(struct local *local)
{
	struct mail *mail = mail_pool_take(&local->mails);

	if (!mail)
		return NULL;
	mail->ops = UINT64_MAX;
	mail->service = SERVICE_NATIVE;
	return mail;
}

void
local_give(struct local *local, struct mail *mail)
{
	mail_pool_give(&local->mails, mail);
}

uint32_t
local_index(const struct local *local, const struct mail *mail)
{
	return mail_index(&local->mails, mail);
}

struct mailbox *
local_mailbox(struct local *local)
{
	return local->mailbox;
}
