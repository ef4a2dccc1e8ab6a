//! What an ARM processor could reveal about the host.
#![cfg(target_arch = "aarch64")]

use super::policy::run_c;

#[test]
fn the_model_and_the_random_numbers_of_the_processor_are_not_advertised() {
    let source = r#"
    #include <sys/auxv.h>
    int main() {
        long features = getauxval(AT_HWCAP);
        printf("%d %ld %ld", !!(features & HWCAP_ASIMD), features & (HWCAP_CPUID | HWCAP_SVE), getauxval(AT_HWCAP2));
    }"#;
    assert_eq!(run_c(1, source, &[]).printed, "1 0 0");
}

#[test]
fn pointers_are_not_signed_with_a_random_key() {
    let source = r#"int main() {
        for (long i = 1; i <= 4; i++) {
            register long pointer asm("x17") = i;
            asm("hint #8" : "+r"(pointer)); // pacia1716
            printf("%ld", pointer);
        }
    }"#;
    assert_eq!(run_c(1, source, &[]).printed, "1234");
}
