// quantize.wasm makes two files of /in/model.gguf: one with Q4_K_M weights, and one with those same weights as floats.
#include "llama.h"

int main()
{
	llama_model_quantize_params params = llama_model_quantize_default_params();
	params.nthread = 1;
	params.allow_requantize = true;
	params.ftype = LLAMA_FTYPE_MOSTLY_Q4_K_M;
	if (llama_model_quantize("/in/model.gguf", "/out/q4/model.gguf", &params) != 0)
		return 1;
	params.ftype = LLAMA_FTYPE_MOSTLY_F16;
	return llama_model_quantize("/out/q4/model.gguf", "/out/q4-exact/model.gguf", &params) != 0;
}
