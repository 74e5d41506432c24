/* problems_service_pause.h - judges a service that a person has paused (ADD-ONS.md V43).
 *
 * That person may stop and start it, so its state and its past tell nothing. But no host would take over, so a pause is
 * a problem if it may have been forgotten, and at once if its host has lost the lock. */
#pragma once

#include "report/problems_service_now.h"

struct service_judgement problems_judge_pause(const struct service *service);
