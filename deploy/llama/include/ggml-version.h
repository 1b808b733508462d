// CMake would generate this file.
#define GGML_VERSION "0"
#define GGML_COMMIT "0"
#define GGML_VERSION_MAJOR 1
#define GGML_VERSION_MINOR 0
#define GGML_VERSION_PATCH 0
