#include "base/mail.h"

#include <stdlib.h>

bool
mail_pool_init(struct mail_pool *table, uint8_t home, uint32_t count, uint32_t size, uint32_t reply_size)
{
	*table = (struct mail_pool){ .home = home, .count = count, .size = size, .reply_size = reply_size };
	/* The kernel maps these pages on first use. */
	table->mails = calloc(count, size);
	table->replies = calloc(count, reply_size);
	if (table->mails && table->replies)
		return true;
	mail_pool_deinit(table);
	return false;
}

void
mail_pool_deinit(struct mail_pool *table)
{
	free(table->mails);
	free(table->replies);
	table->mails = table->replies = NULL;
}

struct mail *
mail_pool_take(struct mail_pool *table)
{
	struct mail *mail = table->free;

	if (mail) {
		table->free = mail->next_free;
	} else if (table->fresh < table->count) {
		mail = mail_pool_at(table, table->fresh);
		mail->home = table->home;
		mail->reply = table->replies + (size_t)table->fresh * table->reply_size;
		mail->reply_size = table->reply_size;
		table->fresh++;
	} else {
		return NULL;
	}
	table->out++;
	mail_reset(mail);
	return mail;
}

void
mail_pool_give(struct mail_pool *table, struct mail *mail)
{
	mail->next_free = table->free;
	table->free = mail;
	table->out--;
}

void
mail_line_add(struct mail_line *line, struct mail *mail)
{
	mail->next_free = NULL;
	if (line->last)
		line->last->next_free = mail;
	else
		line->first = mail;
	line->last = mail;
}

struct mail *
mail_line_take(struct mail_line *line)
{
	struct mail *mail = line->first;

	if (!mail)
		return NULL;
	line->first = mail->next_free;
	if (!line->first)
		line->last = NULL;
	mail->next_free = NULL;
	return mail;
}
