/* For VERSIONED_WRAPPER in library.h. glibc's loader binds a reference without a version to the first one, so that has no symbols. */
UNUSED {};
GLIBC_2.2.5 {};
GLIBC_2.17 {};
