// CMake would generate this file.
#define LLAMA_VERSION "0"
#define LLAMA_COMMIT "0"
