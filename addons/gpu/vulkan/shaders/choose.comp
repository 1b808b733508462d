#version 460
#extension GL_GOOGLE_include_directive : require
// Choose. A work group takes one row. Where the CPU sorts or walks through the tokens, it bisects.
#include "common.glsl"
#include "reduce.glsl"

layout(push_constant) uniform Arguments {
	Floats result; Floats logits; Words rules;
	layout(offset = 64) uint first_row; uint tokens, width;
};

const uint WHOLE = 1 << 24;
uint start; // of the row
float top;

#define EACH_TOKEN(i, first, end) for (uint i = first + THREAD; i < end; i += gl_WorkGroupSize.x)

// likeliest returns the token that follows another in the order of their logits, or the first if that is no token.
uint likeliest(uint after)
{
	int ceiling = after < tokens ? ordered(floatBitsToInt(logits.at[start + after])) : ~SIGN_BIT;
	int best = SIGN_BIT, token = 0;
	EACH_TOKEN(i, 0, tokens) {
		int logit = ordered(floatBitsToInt(logits.at[start + i]));
		if (logit > best && (logit < ceiling || logit == ceiling && i > after)) {
			best = logit;
			token = int(i);
		}
	}
	return -all_max(all_max(best) == best ? -token : SIGN_BIT);
}

// mass adds the weights in a range of tokens that reach some least weight, or counts them.
int64_t mass(uint first, uint end, float sharpness, uint least, bool counts)
{
	int64_t total = 0;
	EACH_TOKEN(i, first, end) {
		uint weight = uint(mul(power(mul(sub(logits.at[start + i], top), sharpness)), TWO_30));
		total += weight < least ? 0 : counts ? 1 : weight;
	}
	return all_add(total);
}

// cutoff returns the largest least weight at which the mass is as wanted, or 1.
uint cutoff(float sharpness, int64_t wanted, bool counts)
{
	uint least = 0;
	for (uint bit = 1 << 30; bit > 0; bit /= 2)
		if (mass(0, tokens, sharpness, least | bit, counts) >= max(wanted, 1))
			least |= bit;
	return max(least, 1);
}

int64_t fraction(int64_t all, uint part) { return (all >> 24) * part + ((all & WHOLE - 1) * part >> 24); }

uint draw(float sharpness, uint top_k, uint top_p, uint min_p, uint random)
{
	uint least = top_k > 0 ? cutoff(sharpness, top_k, true) : 1;
	if (top_p < WHOLE)
		least = cutoff(sharpness, fraction(mass(0, tokens, sharpness, least, false), top_p), false);
	least = max(least, min(min_p, WHOLE) << 6);
	int64_t left = fraction(mass(0, tokens, sharpness, least, false), random % WHOLE);
	uint first = 0;
	for (uint end = tokens; end - first > 1;) {
		uint middle = (first + end) / 2;
		int64_t lower = mass(first, middle, sharpness, least, false);
		if (left < lower) {
			end = middle;
		} else {
			left -= lower;
			first = middle;
		}
	}
	return first;
}

void report(uint at, uint token)
{
	if (THREAD == 0)
		result.at[at] = float(token);
	if (THREAD == 0 && width > 1)
		result.at[at + 1] = limit(sub(logits.at[start + token], top));
}

void main()
{
	uint row = first_row + gl_WorkGroupID.x, rule = 6 * row;
	start = row * tokens;
	uint token = likeliest(tokens);
	top = logits.at[start + token];
	float sharpness = limit_bits(int(rules.at[rule]));
	if (rules.at[rule + 5] < tokens)
		token = rules.at[rule + 5];
	else if (sharpness > 0)
		token = draw(sharpness, rules.at[rule + 1], rules.at[rule + 2], rules.at[rule + 3], rules.at[rule + 4]);
	report(row * width, token);
	if (width == 1)
		return;
	float total = mul(to_float(mass(0, tokens, LOG2E, 0, false)), 1 / TWO_30);
	if (THREAD == 0)
		result.at[row * width + 2] = total;
	token = tokens;
	for (uint column = 3; column < width; column += 2) {
		token = likeliest(token);
		report(row * width + column, token);
	}
}
