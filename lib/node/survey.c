#include "node/survey.h"

#include <string.h>

void
survey_update(struct node_survey *survey, const struct cluster *cluster, const struct ring_snapshot *ring)
{
	struct ring_presence presence;

	cluster_presence(cluster, ring, &presence);
	if (survey->epoch == ring->topology.epoch && survey->digest == ring->topology.digest &&
	    memcmp(&survey->presence, &presence, sizeof presence) == 0)
		return;
	survey->epoch = ring->topology.epoch;
	survey->digest = ring->topology.digest;
	survey->presence = presence;
	census_take(ring, &presence, &survey->census);
	stake_compute(ring, &presence, cluster->self->id, &survey->stake);
	survey->readiness = readiness_next(survey->readiness, &survey->stake);
}
