// Readers for PKCS#7, PKCS#8 and PKCS#12, whose structures and stacks Swift cannot reach.
#pragma once
#include <openssl/pkcs12.h>
#include <openssl/pkcs7.h>
#include <openssl/provider.h>

/// Appends the certificates of a DER PKCS#7 bundle. Returns 0 if the bytes are not one.
static inline int millrace_pkcs7_read(const unsigned char *bytes, long length, OPENSSL_STACK *into) {
    PKCS7 *bundle = d2i_PKCS7(NULL, &bytes, length);
    int ok = bundle && PKCS7_type_is_signed(bundle) && bundle->d.sign;
    for (int i = 0; ok && i < sk_X509_num(bundle->d.sign->cert); i++) {
        X509 *certificate = sk_X509_value(bundle->d.sign->cert, i);
        ok = OPENSSL_sk_push(into, certificate) > 0 && X509_up_ref(certificate);
    }
    PKCS7_free(bundle);
    return ok;
}

/// Decrypts a PKCS#8 key with the ciphers of `library`. The key belongs to the default library.
static inline EVP_PKEY *millrace_pkcs8_decrypt(
    const X509_SIG *encrypted, const char *password, OSSL_LIB_CTX *library) {
    PKCS8_PRIV_KEY_INFO *plain =
        PKCS8_decrypt_ex(encrypted, password, password ? (int)strlen(password) : 0, library, NULL);
    EVP_PKEY *key = plain ? EVP_PKCS82PKEY(plain) : NULL;
    PKCS8_PRIV_KEY_INFO_free(plain);
    return key;
}

static inline int millrace_pkcs12_read_bag(
    const PKCS12_SAFEBAG *bag, const char *password, const char *key_password,
    OSSL_LIB_CTX *library, OPENSSL_STACK *certificates, OPENSSL_STACK *keys) {
    int kind = PKCS12_SAFEBAG_get_nid(bag);
    if (kind == NID_certBag && PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate) {
        X509 *certificate = PKCS12_SAFEBAG_get1_cert(bag);
        return certificate && OPENSSL_sk_push(certificates, certificate) > 0;
    }
    if (!keys || (kind != NID_keyBag && kind != NID_pkcs8ShroudedKeyBag)) return 1;
    EVP_PKEY *key = NULL;
    if (kind == NID_keyBag) {
        key = EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
    } else {
        const X509_SIG *encrypted = PKCS12_SAFEBAG_get0_pkcs8(bag);
        key = millrace_pkcs8_decrypt(encrypted, password, library);
        if (!key && key_password) key = millrace_pkcs8_decrypt(encrypted, key_password, library);
    }
    return key && OPENSSL_sk_push(keys, key) > 0;
}

/// Appends every certificate of a store, and every key unless `keys` is null. PKCS12_parse would
/// return only the first key, and could not use the ciphers of `library`.
static inline int millrace_pkcs12_read(
    const PKCS12 *store, const char *password, const char *key_password, OSSL_LIB_CTX *library,
    OPENSSL_STACK *certificates, OPENSSL_STACK *keys) {
    STACK_OF(PKCS7) *safes = PKCS12_unpack_authsafes(store);
    int ok = safes != NULL;
    for (int i = 0; ok && i < sk_PKCS7_num(safes); i++) {
        PKCS7 *safe = sk_PKCS7_value(safes, i);
        STACK_OF(PKCS12_SAFEBAG) *bags = NULL;
        if (PKCS7_type_is_data(safe) && safe->d.data) {
            bags = PKCS12_unpack_p7data(safe);
        } else if (PKCS7_type_is_encrypted(safe) && safe->d.encrypted) {
            const PKCS7_ENC_CONTENT *content = safe->d.encrypted->enc_data;
            if (content->enc_data) {
                bags = (STACK_OF(PKCS12_SAFEBAG) *)PKCS12_item_decrypt_d2i_ex(
                    content->algorithm, ASN1_ITEM_rptr(PKCS12_SAFEBAGS), password,
                    password ? (int)strlen(password) : 0, content->enc_data, 1, library, NULL);
            }
        }
        ok = bags != NULL;
        for (int j = 0; ok && j < sk_PKCS12_SAFEBAG_num(bags); j++) {
            ok = millrace_pkcs12_read_bag(
                sk_PKCS12_SAFEBAG_value(bags, j), password, key_password, library, certificates,
                keys);
        }
        sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    }
    sk_PKCS7_pop_free(safes, PKCS7_free);
    return ok;
}
