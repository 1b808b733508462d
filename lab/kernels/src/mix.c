// mix.c: what ordinary programs do. In a round, 4,096 records of different
// lengths are allocated, found again through a hash table, sorted by their
// text, and freed.

#include <stdlib.h>
#include <string.h>

#include "kernel.h"

#define RECORDS 4096
#define BUCKETS 4096

struct record {
	struct record *next; // in its bucket
	uint32_t hash, length;
	char text[];
};

static struct record *buckets[BUCKETS], *records[RECORDS];

static uint32_t hash(const char *text, uint32_t length)
{
	uint32_t h = 2166136261; // FNV-1a
	for (uint32_t i = 0; i < length; i++)
		h = (h ^ (uint8_t)text[i]) * 16777619;
	return h;
}

static struct record *create(uint64_t *state)
{
	uint32_t length = 8 + (uint32_t)(next(state) % 40);
	struct record *r = malloc(sizeof *r + length);
	if (r == NULL)
		exit(5);
	for (uint32_t i = 0; i < length; i++)
		r->text[i] = (char)('a' + next(state) % 4);
	r->length = length;
	r->hash = hash(r->text, length);
	r->next = buckets[r->hash % BUCKETS];
	return buckets[r->hash % BUCKETS] = r;
}

static struct record *find(const char *text, uint32_t length)
{
	uint32_t h = hash(text, length);
	struct record *r = buckets[h % BUCKETS];
	while (r->hash != h || r->length != length || memcmp(r->text, text, length) != 0)
		r = r->next;
	return r;
}

static int before(const struct record *a, const struct record *b)
{
	int order = memcmp(a->text, b->text, a->length < b->length ? a->length : b->length);
	return order != 0 ? order < 0 : a->length < b->length;
}

// sort is a quicksort that leaves the larger part to the loop.
static void sort(struct record **first, struct record **end)
{
	while (end - first > 1) {
		const struct record *middle = first[(end - first) / 2];
		struct record **low = first, **high = end - 1;
		while (low <= high) {
			for (; before(*low, middle); low++)
				;
			for (; before(middle, *high); high--)
				;
			if (low <= high) {
				struct record *r = *low;
				*low++ = *high;
				*high-- = r;
			}
		}
		if (high - first < end - low) {
			sort(first, high + 1);
			first = low;
		} else {
			sort(low, end);
			end = high + 1;
		}
	}
}

uint64_t compute(uint64_t rounds)
{
	uint64_t state = 1, digest = 0;
	for (uint64_t round = 0; round < rounds; round++) {
		memset(buckets, 0, sizeof buckets);
		for (int i = 0; i < RECORDS; i++)
			records[i] = create(&state);
		for (int i = 0; i < RECORDS; i++)
			digest = mix(digest, find(records[i]->text, records[i]->length)->hash);
		sort(records, records + RECORDS);
		for (int i = 0; i < RECORDS; i++) {
			digest = mix(digest, records[i]->hash);
			free(records[i]);
		}
	}
	return digest;
}
