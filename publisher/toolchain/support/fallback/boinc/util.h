#ifdef __cplusplus
extern "C" {
#endif
double dtime(void);
void boinc_sleep(double seconds);
void boinc_crash(void);
#ifdef __cplusplus
}
#endif
