// The functions that libc++.a lacks because it was built without threads, for a program that starts none. Starting one
// ends in pthread_create, which stops the program.
#include <atomic>
#include <future>
#include <mutex>
#include <shared_mutex>
#include <thread>
#include <utility>

#ifdef SHEAF_LIBCXX_LACKS_THREADS

extern "C" [[noreturn]] void __sheaf_deadlock();

static void must(bool locked)
{
	if (!locked)
		__sheaf_deadlock();
}

_LIBCPP_BEGIN_NAMESPACE_STD

mutex::~mutex() noexcept = default;
void mutex::lock() { pthread_mutex_lock(&__m_); }
bool mutex::try_lock() noexcept { return pthread_mutex_trylock(&__m_) == 0; }
void mutex::unlock() noexcept { pthread_mutex_unlock(&__m_); }

recursive_mutex::recursive_mutex() { __libcpp_recursive_mutex_init(&__m_); }
recursive_mutex::~recursive_mutex() = default;
void recursive_mutex::lock() { pthread_mutex_lock(&__m_); }
bool recursive_mutex::try_lock() noexcept { return pthread_mutex_trylock(&__m_) == 0; }
void recursive_mutex::unlock() noexcept { pthread_mutex_unlock(&__m_); }

timed_mutex::timed_mutex() : __locked_(false) {}
timed_mutex::~timed_mutex() = default;
void timed_mutex::lock() { must(try_lock()); }
bool timed_mutex::try_lock() noexcept { return !exchange(__locked_, true); }
void timed_mutex::unlock() noexcept { __locked_ = false; }

// The state is the number of readers, or __write_entered_.
__shared_mutex_base::__shared_mutex_base() : __state_(0) {}
void __shared_mutex_base::lock() { must(try_lock()); }
bool __shared_mutex_base::try_lock() { return __state_ == 0 && (__state_ = __write_entered_); }
void __shared_mutex_base::unlock() { __state_ = 0; }
void __shared_mutex_base::lock_shared() { must(try_lock_shared()); }
bool __shared_mutex_base::try_lock_shared() { return __state_ != __write_entered_ && ++__state_; }
void __shared_mutex_base::unlock_shared() { __state_--; }

condition_variable::~condition_variable() = default;
void condition_variable::notify_one() noexcept {}
void condition_variable::notify_all() noexcept {}
void condition_variable::wait(unique_lock<mutex> &) noexcept { __sheaf_deadlock(); }

void condition_variable::__do_timed_wait(unique_lock<mutex> &, chrono::time_point<chrono::system_clock, chrono::nanoseconds> until) noexcept
{
	this_thread::sleep_for(until - chrono::system_clock::now());
}

void this_thread::sleep_for(const chrono::nanoseconds &time)
{
	if (time.count() > 0)
		__libcpp_thread_sleep_for(time);
}

// No std::thread is ever joinable.
unsigned thread::hardware_concurrency() noexcept { return 1; }
thread::~thread() = default;
void thread::join() { throw system_error(make_error_code(errc::invalid_argument), "thread::join"); }
void thread::detach() { throw system_error(make_error_code(errc::invalid_argument), "thread::detach"); }
__thread_struct::__thread_struct() : __p_(nullptr) {}
__thread_struct::~__thread_struct() = default;

__thread_specific_ptr<__thread_struct> &__thread_local_data()
{
	static __thread_specific_ptr<__thread_struct> data;
	return data;
}

const error_category &future_category() noexcept
{
	static const struct : error_category {
		const char *name() const noexcept override { return "future"; }
		string message(int code) const override { return "future error " + to_string(code); }
	} category{};
	return category;
}

future_error::future_error(error_code code) : logic_error(code.message()), __ec_(code) {}
future_error::~future_error() noexcept = default;

void __assoc_sub_state::__on_zero_shared() noexcept { delete this; }
void __assoc_sub_state::__make_ready() { __state_ |= ready; }
void __assoc_sub_state::__execute() { __throw_future_error(future_errc::no_state); }

void __assoc_sub_state::set_exception(exception_ptr thrown)
{
	if (__has_value())
		__throw_future_error(future_errc::promise_already_satisfied);
	__exception_ = thrown;
	__make_ready();
}

void __assoc_sub_state::set_value()
{
	set_exception(nullptr);
	__state_ |= __constructed;
}

void __assoc_sub_state::__sub_wait(unique_lock<mutex> &lock)
{
	if (__is_ready())
		return;
	must(__state_ & deferred);
	__state_ &= ~deferred;
	lock.unlock();
	__execute();
}

void __assoc_sub_state::wait()
{
	unique_lock<mutex> lock(__mut_);
	__sub_wait(lock);
}

void __assoc_sub_state::copy()
{
	wait();
	if (__exception_ != nullptr)
		rethrow_exception(__exception_);
}

future<void>::future(__assoc_sub_state *state) : __state_(state) { state->__attach_future(); }

future<void>::~future()
{
	if (__state_ != nullptr)
		__state_->__release_shared();
}

void future<void>::get() { future(std::move(*this)).__state_->copy(); }

#if _LIBCPP_VERSION < 170000 // for later versions, see include/__atomic/atomic_sync.h
#define ATOMIC_FUNCTIONS(type) \
	void __cxx_atomic_notify_one(type const volatile *) {} \
	void __cxx_atomic_notify_all(type const volatile *) {} \
	__cxx_contention_t __libcpp_atomic_monitor(type const volatile *) { return 0; } \
	void __libcpp_atomic_wait(type const volatile *, __cxx_contention_t) { __sheaf_deadlock(); }
ATOMIC_FUNCTIONS(void)
ATOMIC_FUNCTIONS(__cxx_atomic_contention_t)
#endif

_LIBCPP_END_NAMESPACE_STD
#endif
