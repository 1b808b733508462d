#ifdef __cplusplus
extern "C" {
#endif
void *boinc_graphics_make_shmem(const char *name, int size);
#ifdef __cplusplus
}
#endif
